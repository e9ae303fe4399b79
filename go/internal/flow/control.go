// Package flow has what an attempt waits for in the client, before it is sent. It does no I/O.
package flow

import (
	"fmt"
	"sync/atomic"
	"time"

	"example.com/tenure/internal/transport"
)

// Control limits the attempts of one client.
type Control struct {
	Window Window
	// failedUndos counts those that are being repeated.
	failedUndos atomic.Int64
}

// Window has an element for each attempt under way. A client has one, and each of its local queues
// has one for its tries.
type Window chan struct{}

func NewControl() *Control { return &Control{Window: make(Window, WindowSize)} }

func (w Window) Leave() { <-w }

// TimeInWindow frees the slot of an overdue attempt. Attempts at one silent node of a cluster must not keep
// the window from the others.
func (f *Control) TimeInWindow() (overdue *time.Timer) {
	return time.AfterFunc(overdueAfter, f.Window.Leave)
}

func (f *Control) LeaveWindow(overdue *time.Timer) {
	if overdue.Stop() {
		f.Window.Leave()
	}
}

func (f *Control) BeginFailedUndo() { f.failedUndos.Add(1) }

func (f *Control) EndFailedUndo() { f.failedUndos.Add(-1) }

// CheckUndos fails while an outage has left too many undos.
func (f *Control) CheckUndos() error {
	if f.failedUndos.Load() < MaxFailedUndos {
		return nil
	}
	cause := fmt.Errorf("the server has yet to answer the undos of %d attempts", MaxFailedUndos)
	return &transport.Failure{Outcome: transport.NotSent, Cause: cause}
}

const (
	// WindowSize attempts take a server about 20 ms.
	WindowSize = 512
	// MaxFailedUndos bounds the goroutines that an outage leaves. From there on, no acquisition begins.
	MaxFailedUndos = 4096
	// overdueAfter is within which a healthy server on a busy machine answers.
	overdueAfter = 250 * time.Millisecond
)
