package transport

// Whom the directory believes if its sources disagree.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"example.com/tenure/internal/wire"
)

// view is what one source says.
type view struct {
	// shards are in the order of their slots. For a sentinel, one shard has all slots.
	shards []shard
	// peers are the addresses of further sources, and ids those of the servers that it knows.
	peers, ids []string
	// voter is the same for two addresses of one sentinel.
	voter string

	// Only sentinels report the rest. Each failover raises the epoch.
	epoch  int64
	runID  string
	isDown bool
}

type shard struct {
	first, last int
	primary     string
}

func (v *view) hasSamePrimaries(other *view) bool {
	return other != nil && slices.Equal(v.shards, other.shards)
}

// hear records an answer, and returns what decide does.
func (d *directory) hear(s *source, answer *view, err error, isNewConnection bool) (bool, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s.isPending = false
	s.view = answer
	s.err = err
	s.isTrusted = s.isTrusted && !isNewConnection
	if answer != nil && d.adopted == nil {
		if d.masterName != "" {
			d.learn(answer.peers)
		}
		time.AfterFunc(minSilence, d.losePatience)
	}
	return d.decide()
}

func (d *directory) losePatience() {
	d.mu.Lock()
	d.isImpatient = d.adopted == nil
	isDecided, cause := d.decide()
	d.isImpatient = false
	d.mu.Unlock()
	if isDecided {
		d.unpark(cause)
	}
}

// decide follows the latest answers. It reports whether requests have waited for enough of them, and
// why no primary was found. The caller holds d.mu, as for all that follows.
func (d *directory) decide() (bool, error) {
	voters, size, isComplete := d.electorate()
	best := d.elect(voters)
	if best == nil {
		if !isComplete {
			return false, nil
		}
		d.isLost = true
		return true, d.failure()
	}
	fresh := d.countVotes(voters, func(s *source) bool { return !s.isPending && s.view.hasSamePrimaries(best) })
	isDecided := fresh > size/2 || isComplete || d.isImpatient
	hasMajority := d.countServers(voters) > size/2
	switch {
	case d.adopted != nil && best.epoch > d.adopted.epoch:
		d.adopt(best, voters)
	case !isDecided:
		return false, nil
	case d.adopted == nil && best.isDown && !hasMajority:
		return true, errors.New("the sentinels that answer have lost their primary, and may have missed a " +
			"failover; check that this host reaches most of the sentinels")
	case d.adopted == nil || d.transport.IsCluster || hasMajority:
		// Only a majority shows that sentinels were set up anew, and are not just behind.
		d.adopt(best, voters)
	case best.epoch == d.adopted.epoch && best.hasSamePrimaries(d.adopted):
		d.adopt(best, voters)
	}
	d.isLost = false
	d.decidedAt = time.Now()
	return true, nil
}

// electorate returns the sources whose views count, how many there could be, and whether all that
// were asked have answered or failed.
func (d *directory) electorate() (voters []*source, size int, isComplete bool) {
	var asked, strangers []*source
	isComplete = true
	for _, s := range d.sources {
		isComplete = isComplete && !s.isPending
		if s.isPending || s.view != nil || s.err != nil {
			asked = append(asked, s)
		}
		switch {
		case s.view == nil:
		case s.isTrusted || d.knows(s.view):
			voters = append(voters, s)
		case slices.Contains(d.seeds, s.address):
			strangers = append(strangers, s)
		}
	}
	// Strangers at most of the given addresses are the servers set up anew, if the known ones are gone.
	known := d.countServers(voters)
	areGone := known == 0 || d.masterName != "" && known < len(strangers)
	if areGone && isComplete && len(asked) == len(d.sources) && len(strangers) > len(d.seeds)/2 {
		for _, s := range voters {
			s.isTrusted = false
		}
		clear(d.ids)
		voters = strangers
	}
	if d.transport.IsCluster {
		return voters, d.countServers(asked), isComplete
	}
	size = len(d.seeds)
	for _, s := range voters {
		size = max(size, 1+len(s.view.peers))
	}
	return voters, size, isComplete
}

// elect prefers the newest epoch, and then the most votes. SENTINEL MONITOR resets the epoch, so only
// their number tells the sentinels that were told of a new primary from one that was not.
func (d *directory) elect(voters []*source) *view {
	var best *view
	var bestRank []int64
	for _, candidate := range voters {
		v := candidate.view
		votes := d.countVotes(voters, func(s *source) bool { return s.view.epoch == v.epoch && s.view.hasSamePrimaries(v) })
		rank := []int64{v.epoch, int64(votes), oneIf(v.hasSamePrimaries(d.adopted)), oneIf(!v.isDown), int64(len(v.peers))}
		if slices.Compare(rank, bestRank) > 0 {
			best = v
			bestRank = rank
		}
	}
	return best
}

func oneIf(holds bool) int64 {
	if holds {
		return 1
	}
	return 0
}

// knows reports whether a view is of the client's own servers. Servers that hide their ids pass.
func (d *directory) knows(v *view) bool {
	isKnown := func(id string) bool { return !d.ids[id].IsZero() }
	return len(d.ids) == 0 || len(v.ids) == 0 || slices.ContainsFunc(v.ids, isKnown)
}

func (d *directory) adopt(best *view, voters []*source) {
	hasChanged := d.adopted != nil && !best.hasSamePrimaries(d.adopted)
	d.adopted = best
	for _, s := range voters {
		if s.view.hasSamePrimaries(best) {
			s.isTrusted = true
			s.namedAt = time.Now()
			d.learn(s.view.peers)
			for _, id := range s.view.ids {
				d.ids[id] = s.namedAt
			}
		} else if hasChanged {
			// Only a source that still disagrees when it is asked again may lead back.
			s.view = nil
		}
	}
	maps.DeleteFunc(d.ids, func(_ string, namedAt time.Time) bool { return time.Since(namedAt) > forgetAfter })
	for address, s := range d.sources {
		if time.Since(s.namedAt) > forgetAfter {
			s.forget()
			delete(d.sources, address)
		}
	}
	if !hasChanged {
		return
	}
	for address, n := range d.nodes {
		if !slices.ContainsFunc(best.shards, func(s shard) bool { return s.primary == address }) {
			n.retire()
			d.transport.tasks.Start(n.replayReleases)
			delete(d.nodes, address)
		}
	}
	d.transport.OnNewPrimary()
}

// failure is permanent only if most of the given addresses say so: one sentinel may just be new.
func (d *directory) failure() error {
	passing := errors.New("no given address names a primary")
	var permanent []error
	for _, address := range d.seeds {
		switch s := d.sources[address]; {
		case s == nil || s.err == nil:
		case wire.IsPermanent(s.err):
			permanent = append(permanent, s.err)
		default:
			passing = fmt.Errorf("asking %s for the primary: %w", address, s.err)
		}
	}
	if len(permanent) > len(d.seeds)/2 {
		return permanent[0]
	}
	return passing
}

// forgetAfter is how long the directory remembers a server that no source names any longer.
const forgetAfter = 10 * time.Minute
