package topology

// What a [View] asks of the driver that does its I/O, and what the driver reports back. A source is a sentinel or a
// cluster node, named by its address.

import (
	"slices"
	"time"

	"example.com/tenure/internal/wire"
)

// Action is an [Ask], a [Close] or a [Report].
type Action interface{ isAction() }

// Ask puts a question to a source, over the open connection or else a new one. The view asks a source
// one question at a time.
type Ask struct {
	Source   string
	Question Question
	// ReconnectAfter, unless zero, is how long to wait for the open connection before asking over a new
	// one, too.
	ReconnectAfter time.Duration
}

// Close ends the connection to a source, and drops its unanswered question.
type Close struct{ Source string }

// Report says which servers are the primaries, or why that is unknown.
type Report struct {
	// Found is the slot map, or nil. If it comes from sentinels, it has one primary for all slots.
	Found *SlotMap
	Err   error
}

func (Ask) isAction()    {}
func (Close) isAction()  {}
func (Report) isAction() {}

// Question is what the view wants to know from a source.
type Question int

const (
	// AskHello only connects and logs in. Its reply is [Hello].
	AskHello Question = iota
	// AskSlots is CLUSTER SLOTS. Its reply is a [*SlotMap].
	AskSlots
	// AskStanding is CLUSTER INFO. Its reply is a [Standing].
	AskStanding
	// AskPrimary asks a sentinel for its primary. Its reply is [Primary]. A new connection always asks for the other
	// sentinels, too.
	AskPrimary
	// AskPrimaryAndPeers asks a sentinel for its primary and the other sentinels. Its reply is [Primary], with Peers
	// set.
	AskPrimaryAndPeers
	// AskPeers is SENTINEL SENTINELS. Its reply is [Peers].
	AskPeers
)

// Event is the reply to a [Question], a [Failure], [Closed] or [Switched].
type Event interface{ isEvent() }

// Failure says that a question has failed, and that the connection is closed.
type Failure struct {
	Err error
	// IsPermanent says that somebody must change a setting.
	IsPermanent bool
	// IsWrongAddress says that the source is not the kind of server that the user has named.
	IsWrongAddress bool
}

// Closed says that the connection has ended between two questions.
type Closed struct{}

// Switched says that a sentinel has announced a new primary.
type Switched struct{}

// Hello says that the connection is open.
type Hello struct{}

// Standing is a cluster node's state and epoch from CLUSTER INFO, which say how far its map can be trusted. It is zero
// if the node does not show them.
type Standing struct {
	IsShown bool
	IsOK    bool
	Epoch   int64
}

// Primary is what a sentinel says about its primary.
type Primary struct {
	Opinion
	Health  wire.Health
	Hearing wire.Hearing
	// RunID is the primary's run ID, or empty if the sentinel does not show it.
	RunID string
	// Peers has the other sentinels, or is nil if the question did not ask for them.
	Peers *Peers
	// IsNewConnection says that the answer came over a new connection, so it may be from another process than the last
	// one.
	IsNewConnection bool
}

// Peers are the other sentinels that a sentinel knows.
type Peers struct {
	Listed []wire.Monitored
	// AreHidden says that the user lacks the permission to ask for them.
	AreHidden bool
}

func (Failure) isEvent()  {}
func (Closed) isEvent()   {}
func (Switched) isEvent() {}
func (Hello) isEvent()    {}
func (*SlotMap) isEvent() {}
func (Standing) isEvent() {}
func (Primary) isEvent()  {}
func (Peers) isEvent()    {}

// Opinion is the primary that one sentinel names. Each failover raises the epoch.
type Opinion struct {
	Epoch   int64
	Address string
}

// supersedes reports whether other differs from o and has no newer epoch, so that its sentinel may just be behind. That
// includes an equal epoch: a sentinel that learns of a failover between our two commands reports the new primary with
// the old epoch.
func (o Opinion) supersedes(other Opinion) bool { return other.Epoch <= o.Epoch && other != o }

// ids returns the ids of the listed sentinels in their order, and skips unknown ones.
func (p Peers) ids() []string {
	var ids []string
	for _, peer := range p.Listed {
		if peer.ID != "" {
			ids = append(ids, peer.ID)
		}
	}
	return ids
}

func (p Peers) lists(address string) bool {
	return slices.ContainsFunc(p.Listed, func(peer wire.Monitored) bool { return peer.Address == address })
}

// Proof is what a server must show before the client uses it. The zero value demands nothing.
type Proof struct {
	// NodeIDs are the known node ids of the cluster. The server's map must have one of them, or hide its ids.
	NodeIDs []string
	// RunID is the run ID of the primary that the sentinels know at the address.
	RunID string
}

// Admits reports whether a server with this map is a node of the cluster.
func (p Proof) Admits(m *SlotMap) bool { return !areStrangers(p.NodeIDs, m.ids) }
