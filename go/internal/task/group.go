package tenure

import "sync"

// group is a [sync.WaitGroup] that admits nobody once it is waited for.
type group struct {
	mu      sync.Mutex
	isShut  bool
	members sync.WaitGroup
}

// enter reports false if the group is shut. Otherwise the caller must leave.
func (g *group) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isShut {
		return false
	}
	g.members.Add(1)
	return true
}

func (g *group) leave() { g.members.Done() }

// start runs a task in the background. It reports false if the group is shut.
func (g *group) start(task func()) bool {
	if !g.enter() {
		return false
	}
	go func() {
		defer g.leave()
		task()
	}()
	return true
}

func (g *group) shutAndWait() {
	g.mu.Lock()
	g.isShut = true
	g.mu.Unlock()
	g.members.Wait()
}
