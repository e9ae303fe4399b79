package topology

import (
	"testing"

	"example.com/tenure/internal/wire"
)

func TestOnlyTheOwnersOfSlotsDecideWhetherMapsAgree(t *testing.T) {
	a, b := wire.Node{Address: "a"}, wire.Node{Address: "b"}
	whole := NewSlotMap([]wire.SlotRange{{First: 0, Last: 9, Nodes: []wire.Node{a}}, {First: 20, Last: 29, Nodes: []wire.Node{b}}})
	split := NewSlotMap([]wire.SlotRange{{First: 20, Last: 29, Nodes: []wire.Node{b}}, {First: 5, Last: 9, Nodes: []wire.Node{a, b}}, {First: 0, Last: 4, Nodes: []wire.Node{a}}})
	if !whole.HasSameOwners(split) || whole.HasSameOwners(withOnePrimary("a")) {
		t.Errorf("%v and %v", whole, split)
	}
	for slot, owner := range map[int]string{0: "a", 9: "a", 10: "", 19: "", 20: "b", 29: "b", 30: ""} {
		if got := split.Owner(slot); got != owner {
			t.Errorf("slot %d is at %q", slot, got)
		}
	}
}
