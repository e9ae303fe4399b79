// Package quorum makes independent servers answer like one primary that has no queue. Package vote has its rules.
package quorum

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/flow"
	"example.com/tenure/internal/task"
	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/vote"
)

// ServerConfig describes one server, which has one address.
type ServerConfig struct {
	transport.Config
	Database int
	// IsDurable says that the server keeps its keys over a restart.
	IsDurable bool
}

// Quorum has a transport for each server.
type Quorum struct {
	servers []*server
	needed  int
	answers atomic.Uint64
	flow    *flow.Control

	// releases tracks the first requests of releases and undos at reachable servers, so that Close can wait for them.
	releases             task.Group
	closing, closed      context.Context
	beginClose, endClose context.CancelFunc
}

// New returns a quorum of these servers. It connects to nothing before the first request.
func New(configs []ServerConfig) *Quorum {
	q := &Quorum{needed: vote.Needed(len(configs)), flow: flow.NewControl()}
	q.closing, q.beginClose = context.WithCancel(context.Background())
	q.closed, q.endClose = context.WithCancel(context.Background())
	for _, config := range configs {
		s := &server{address: config.Addrs[0], database: config.Database, isDurable: config.IsDurable}
		config.IsVoter = true
		s.Transport = transport.New(config.Config)
		q.servers = append(q.servers, s)
	}
	return q
}

// NewSession returns the session for one acquisition and its lease. maxTTL is the longest TTL with which any client
// takes the lock.
func (q *Quorum) NewSession(maxTTL time.Duration) transport.Session {
	return &session{Quorum: q, maxTTL: maxTTL}
}

// Answers returns how many requests a majority has answered.
func (q *Quorum) Answers() uint64 { return q.answers.Load() }

// FlowOf returns the one flow control of all keys. No single server can use it up, since an attempt or an undo ends once
// a majority has answered.
func (q *Quorum) FlowOf(string) *flow.Control { return q.flow }

// AddFailedUndos changes the number of undos that no majority has answered.
func (q *Quorum) AddFailedUndos(_ string, change int64) { q.flow.FailedUndos.Add(change) }

// WasReached reports whether any server has ever answered.
func (q *Quorum) WasReached() bool { return slices.ContainsFunc(q.servers, (*server).WasReached) }

// Backlog returns the backlog of the slowest server in the fastest majority.
func (q *Quorum) Backlog(key string) transport.Backlog {
	var backlogs []transport.Backlog
	for _, s := range q.servers {
		if backlog := s.Backlog(key); !backlog.IsSilent {
			backlogs = append(backlogs, backlog)
		}
	}
	if len(backlogs) < q.needed {
		return transport.Backlog{IsSilent: true}
	}
	slices.SortFunc(backlogs, func(one, other transport.Backlog) int { return cmp.Compare(one.Delay, other.Delay) })
	return backlogs[q.needed-1]
}

// MeasureBacklog probes all servers where a probe is due. It returns a channel that closes when one particular probe
// ends, or nil if there is none.
func (q *Quorum) MeasureBacklog(key string) (ended <-chan struct{}) {
	for _, s := range q.servers {
		ended = cmp.Or(s.MeasureBacklog(key), ended)
	}
	return ended
}

// EndAttempts fails all attempts from now on with [transport.ErrLeft]. Renewals and releases go on.
func (q *Quorum) EndAttempts() { q.beginClose() }

// Close waits briefly for the releases that slower servers have not answered yet, and disconnects.
func (q *Quorum) Close() {
	released := make(chan struct{})
	go func() {
		q.releases.ShutAndWait()
		close(released)
	}()
	select {
	case <-released:
	case <-time.After(longestTrip):
	}
	q.endClose()
	for _, s := range q.servers {
		s.Close()
	}
}

// clockMicros is the median of the servers' clocks, or this host's clock until they have reported theirs.
func (q *Quorum) clockMicros() int64 {
	offsets := make([]int64, 0, 8)
	for _, s := range q.servers {
		if offset := s.clockOffset.Load(); offset != 0 {
			offsets = append(offsets, offset)
		}
	}
	if len(offsets) == 0 {
		return time.Now().UnixMicro()
	}
	slices.Sort(offsets)
	return now().Microseconds() + offsets[(len(offsets)-1)/2]
}

// now reads the lease clock.
func now() time.Duration { return time.Duration(clock.Now()) }

// longestTrip is a round trip to another continent.
const longestTrip = 250 * time.Millisecond
