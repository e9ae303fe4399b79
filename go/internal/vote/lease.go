package vote

import "example.com/tenure/internal/invariant"

// Majority merges the answers to one renewal or release.
type Majority struct {
	Servers int
	counts  [Unknown + 1]int
}

// Add records the answer of one more server.
func (m *Majority) Add(state State) {
	if invariant.IsChecked {
		defer m.checkVerdict(m.Verdict())
	}
	m.counts[state]++
}

// Verdict returns what the servers say together. It is [Pending] while further answers can decide whether the lease is
// held.
func (m *Majority) Verdict() State {
	needed := Needed(m.Servers)
	spare := m.Servers - needed
	ours := m.counts[Ours]
	against := m.counts[Gone] + m.counts[Taken]
	open := m.Servers - ours - against - m.counts[Unknown]
	switch {
	case ours >= needed:
		return Ours
	case against > spare && m.counts[Taken] >= m.counts[Gone]:
		return Taken
	case against > spare:
		return Gone
	case ours+open >= needed || against+open > spare:
		return Pending
	default:
		return Unknown
	}
}

// Placement knows which servers have had the key of a lease without a gap.
//
// A majority must have had the key at every moment, or another client may have held the lock in between. So a key that
// was set late does not count towards the majority at first. It counts once a majority has confirmed a renewal that was
// sent after the key was set.
type Placement struct {
	// since is when each server first reported the key. It is zero for a server without it.
	since []Moment
	// provedAt is when a majority is last known to have had the key.
	provedAt, latest Moment
}

// Moment orders the events of a [Placement].
type Moment uint64

// NewPlacement returns a placement in which no server has the key yet.
func NewPlacement(servers int) Placement {
	return Placement{since: make([]Moment, servers), provedAt: 1, latest: 1}
}

// Now returns a moment that is later than all earlier events. Call it before a renewal is sent.
func (p *Placement) Now() Moment {
	p.latest++
	return p.latest
}

// Voted records a grant within the time limit of the acquisition, which counts at once.
func (p *Placement) Voted(server int) {
	if !p.HasKey(server) {
		p.since[server] = p.provedAt
	}
}

// Report records any answer other than a timely grant, and returns the state to use in the vote. If the server has our
// key but does not count towards the majority yet, that state is [Gone]; see [Placement.Counts].
func (p *Placement) Report(server int, state State) (vote State) {
	if invariant.IsChecked {
		hadKey := p.HasKey(server)
		defer func() { p.checkReport(server, hadKey, vote) }()
	}
	switch state {
	case Ours:
		if !p.HasKey(server) {
			p.since[server] = p.Now()
		}
		if !p.Counts(server) {
			return Gone
		}
	case Gone, Taken:
		p.since[server] = 0
	}
	return state
}

// Prove records that a majority has confirmed the renewal that was sent at this moment.
func (p *Placement) Prove(sent Moment) {
	if invariant.IsChecked {
		defer p.checkProof(p.provedAt)
	}
	p.provedAt = max(p.provedAt, sent)
}

// HasKey reports whether the server had the key at its last answer.
func (p *Placement) HasKey(server int) bool { return p.since[server] > 0 }

// Counts reports whether the server's key counts towards a majority. It does if the server already had the key when a
// majority was last known to have it, and has kept it since.
func (p *Placement) Counts(server int) bool { return p.HasKey(server) && p.since[server] <= p.provedAt }
