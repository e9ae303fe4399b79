package topology

import (
	"slices"

	"example.com/tenure/internal/wire"
)

// SlotMap says which primary has which slot. It never changes.
type SlotMap struct {
	// shards are in the order of their slots. Neighbours with the same primary are joined.
	shards []shard
	// nodes and ids are the addresses and the node ids of all primaries and replicas, each sorted.
	nodes, ids []string
	// alone has the primaries without a working replica. A map leaves out a replica that most primaries have declared
	// failed.
	alone []string
}

type shard struct {
	first, last int
	primary     string
}

// NewSlotMap builds the map from slot ranges in any order. Each range must have at least one node.
func NewSlotMap(ranges []wire.SlotRange) *SlotMap {
	m := &SlotMap{}
	ranges = slices.SortedFunc(slices.Values(ranges), func(a, b wire.SlotRange) int { return a.First - b.First })
	for _, r := range ranges {
		m.addShard(shard{first: r.First, last: r.Last, primary: r.Nodes[0].Address})
		if len(r.Nodes) == 1 {
			m.alone = append(m.alone, r.Nodes[0].Address)
		}
		for _, node := range r.Nodes {
			m.nodes = append(m.nodes, node.Address)
			if node.ID != "" {
				m.ids = append(m.ids, node.ID)
			}
		}
	}
	m.nodes = sortedSet(m.nodes)
	m.ids = sortedSet(m.ids)
	m.alone = sortedSet(m.alone)
	return m
}

func (m *SlotMap) addShard(next shard) {
	if len(m.shards) > 0 {
		last := &m.shards[len(m.shards)-1]
		if last.primary == next.primary && last.last+1 == next.first {
			last.last = next.last
			return
		}
	}
	m.shards = append(m.shards, next)
}

func withOnePrimary(address string) *SlotMap {
	return NewSlotMap([]wire.SlotRange{{Last: wire.SlotCount - 1, Nodes: []wire.Node{{Address: address}}}})
}

// Owner returns the address of a slot's primary, or nothing if the slot has none.
func (m *SlotMap) Owner(slot int) string {
	i, _ := slices.BinarySearchFunc(m.shards, slot, func(s shard, slot int) int { return s.last - slot })
	if i == len(m.shards) || m.shards[i].first > slot {
		return ""
	}
	return m.shards[i].primary
}

// IsPrimary reports whether the server at this address has a slot.
func (m *SlotMap) IsPrimary(address string) bool {
	return slices.ContainsFunc(m.shards, func(s shard) bool { return s.primary == address })
}

// HasSameOwners reports whether each slot has the same primary in both maps. The other may be nil.
func (m *SlotMap) HasSameOwners(other *SlotMap) bool {
	return other != nil && slices.Equal(m.shards, other.shards)
}

func (m *SlotMap) isForeignTo(other *SlotMap) bool { return areStrangers(m.ids, other.ids) }

func (m *SlotMap) isComplete() bool {
	served := 0
	for _, s := range m.shards {
		served += s.last - s.first + 1
	}
	return served == wire.SlotCount
}

func sortedSet(items []string) []string {
	slices.Sort(items)
	return slices.Compact(items)
}
