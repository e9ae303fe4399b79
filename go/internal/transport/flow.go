package transport

// Which flow control applies to a key.

import (
	"example.com/tenure/internal/flow"
	"example.com/tenure/internal/wire"
)

// FlowOf returns the flow control of the key's primary. The keys whose primary is not known share one.
func (t *Transport) FlowOf(key string) *flow.Control {
	d := t.directory
	if d.only != nil {
		return d.only.flow
	}
	slot := wire.KeySlot(key)
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.flowOf(slot)
}

// AddFailedUndos changes the number of this key's failed undos. They count against whichever server is the key's
// primary at the time.
func (t *Transport) AddFailedUndos(key string, change int64) {
	d := t.directory
	slot := wire.KeySlot(key)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failedUndos[slot] += change
	if d.failedUndos[slot] == 0 {
		delete(d.failedUndos, slot)
	}
	d.flowOf(slot).FailedUndos.Add(change)
}

// countFailedUndos adds all failed undos to the primaries of their slots, or with the sign -1 subtracts them. It needs
// d.mu.
func (d *directory) countFailedUndos(sign int64) {
	for slot, count := range d.failedUndos {
		d.flowOf(slot).FailedUndos.Add(sign * count)
	}
}

// flowOf needs d.mu.
func (d *directory) flowOf(slot int) *flow.Control {
	if primary := d.ownerOfSlot(slot); primary != nil {
		return primary.flow
	}
	return d.flowWithoutPrimary
}
