// Package task lets Close wait for what runs in the background.
package task

import "sync"

// Group is a [sync.WaitGroup] that refuses new members once ShutAndWait has been called.
type Group struct {
	mu      sync.Mutex
	isShut  bool
	members sync.WaitGroup
}

// Enter adds the caller to the group, and reports false if the group is shut. After true, the caller must call Leave.
func (g *Group) Enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isShut {
		return false
	}
	g.members.Add(1)
	return true
}

// Leave removes a member that Enter has added.
func (g *Group) Leave() { g.members.Done() }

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
	g.members.Wait()
}
