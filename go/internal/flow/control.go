// Package flow holds attempts back in the client before they are sent: while too many are under way, or behind a
// pending release of their key. It does no I/O.
package flow

import (
	"fmt"
	"sync/atomic"
	"time"
)

// Control limits a client's attempts at one primary, or at a quorum. Each shard of a cluster has its own, so that the
// trouble of one shard holds no attempt back at another.
type Control struct {
	Window Window
	// FailedUndos counts the undos that have failed, and are being repeated.
	FailedUndos atomic.Int64
}

// Window is a counting semaphore with an element for each attempt under way. A [Control] has one, and each local
// queue has one for TryAcquire.
type Window chan struct{}

func NewControl() *Control { return &Control{Window: make(Window, WindowSize)} }

func (w Window) Leave() { <-w }

// TimeInWindow starts the timer that frees an attempt's slot once the attempt is overdue. Attempts that are stuck, as
// at a migrating cluster slot or a former primary, must not fill the window for the others. It returns nil while the
// window is nearly empty, since so few attempts cannot fill it.
func (f *Control) TimeInWindow() (overdue *time.Timer) {
	if len(f.Window) <= untimedSlots {
		return nil
	}
	return time.AfterFunc(overdueAfter, f.Window.Leave)
}

func (f *Control) LeaveWindow(overdue *time.Timer) {
	if overdue == nil || overdue.Stop() {
		f.Window.Leave()
	}
}

// CheckUndos returns an error while [MaxFailedUndos] or more undos are being repeated, as during an outage.
func (f *Control) CheckUndos() error {
	if f.FailedUndos.Load() < MaxFailedUndos {
		return nil
	}
	return fmt.Errorf("the server has yet to answer the undos of %d attempts", MaxFailedUndos)
}

const (
	// WindowSize limits the concurrent attempts at one server. That many take a server about 20 ms.
	WindowSize = 512
	// untimedSlots is the most slots that attempts can keep until their own time limit.
	untimedSlots = WindowSize / 16
	// MaxFailedUndos is the number of failed undos at which no new acquisition begins at their server. It bounds the
	// goroutines that an outage leaves.
	MaxFailedUndos = 4096
	// overdueAfter is when an unanswered attempt gives up its slot in the window. A healthy server on a busy machine
	// answers sooner.
	overdueAfter = 250 * time.Millisecond
)
