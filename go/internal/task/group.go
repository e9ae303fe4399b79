// Package task lets Close wait for what runs in the background.
package task

import "sync"

// Group is like a [sync.WaitGroup], but refuses new members once ShutAndWait has been called.
type Group struct {
	mu      sync.Mutex
	isShut  bool
	members int
	// idle is closed when the last member leaves. It is nil unless somebody waits for that.
	idle chan struct{}
}

// Enter adds the caller to the group, and reports false if the group is shut. After true, the caller must call Leave.
func (g *Group) Enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isShut {
		return false
	}
	g.members++
	return true
}

// Leave removes a member that Enter has added.
func (g *Group) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.members--
	if g.members == 0 && g.idle != nil {
		close(g.idle)
		g.idle = nil
	}
}

// Idle returns a channel that is closed as soon as the group has no member. New members may enter meanwhile.
func (g *Group) Idle() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.members == 0 {
		done := make(chan struct{})
		close(done)
		return done
	}
	if g.idle == nil {
		g.idle = make(chan struct{})
	}
	return g.idle
}

// Start runs a task in the background. It reports false if the group is shut.
func (g *Group) Start(task func()) bool {
	if !g.Enter() {
		return false
	}
	go func() {
		defer g.Leave()
		task()
	}()
	return true
}

// ShutAndWait admits no further members, and returns when all have left.
func (g *Group) ShutAndWait() {
	g.mu.Lock()
	g.isShut = true
	g.mu.Unlock()
	<-g.Idle()
}
