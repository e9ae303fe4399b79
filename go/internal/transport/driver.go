package transport

import (
	"cmp"
	"time"

	"example.com/tenure/internal/topology"
)

// driver does the I/O for a directory's [topology.View]. It carries out the view's actions, and passes it the resulting
// events and the time.
type driver struct {
	*directory
	// sources has, by address, the sentinels or cluster nodes with a connection or an open question. Only the driver's
	// goroutine uses it.
	sources map[string]*source
	events  chan sourceEvent
}

type sourceEvent struct {
	from  *source
	event topology.Event
}

func newDriver(d *directory) *driver {
	return &driver{directory: d, sources: map[string]*source{}, events: make(chan sourceEvent)}
}

func (d *driver) run() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		if deadline := d.advance(); deadline.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(time.Until(deadline))
		}
		select {
		case <-d.transport.closed.Done():
			return
		case <-d.changed:
		case <-timer.C:
		case e := <-d.events:
			d.handle(e)
		}
	}
}

func (d *driver) handle(e sourceEvent) {
	// Ignore an event from a source that was dropped. The view may since have opened a new one at the same address.
	if d.sources[e.from.address] != e.from {
		return
	}
	switch e.event.(type) {
	case topology.Failure:
		d.drop(e.from.address)
	case topology.Closed:
		// Keep the source if a new question was sent to it before this event arrived.
		if !e.from.isAsked {
			d.drop(e.from.address)
		}
	case topology.Switched:
	default:
		e.from.isAsked = false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.view.Handle(time.Now(), e.from.address, e.event)
}

// advance does what is due, and returns when to advance again if nothing happens.
func (d *driver) advance() time.Time {
	isInUse := d.transport.IsInUse()
	d.mu.Lock()
	now := time.Now()
	var hasReport bool
	var cause error
	for _, action := range d.view.Advance(now, isInUse) {
		switch action := action.(type) {
		case topology.Ask:
			d.ask(action)
		case topology.Close:
			d.drop(action.Source)
		case topology.Report:
			hasReport = true
			cause = action.Err
			if action.Found != nil {
				d.follow(action.Found)
			}
		}
	}
	withoutPrimary := d.unpark(now, hasReport)
	deadline := d.nextDeadline()
	d.mu.Unlock()
	for _, r := range withoutPrimary {
		r.fail(cmp.Or(cause, errNoPrimary))
	}
	return deadline
}

func (d *driver) ask(ask topology.Ask) {
	s := d.sources[ask.Source]
	if s == nil {
		s = startSource(d.transport, ask.Source, d.events)
		d.sources[ask.Source] = s
	}
	s.isAsked = true
	// This never drops the question: the view asks a source one question at a time, so the channel has room.
	offer(s.questions, ask)
}

func (d *driver) drop(address string) {
	if s := d.sources[address]; s != nil {
		s.stop()
		delete(d.sources, address)
	}
}
