package topology

import "testing"

func TestOnlyTheOwnersOfSlotsDecideWhetherMapsAgree(t *testing.T) {
	a, b := Node{Address: "a"}, Node{Address: "b"}
	whole := NewSlotMap([]SlotRange{{0, 9, []Node{a}}, {20, 29, []Node{b}}})
	split := NewSlotMap([]SlotRange{{20, 29, []Node{b}}, {5, 9, []Node{a, b}}, {0, 4, []Node{a}}, {10, 19, nil}})
	if !whole.HasSameOwners(split) || whole.HasSameOwners(withOnePrimary("a")) {
		t.Errorf("%v and %v", whole, split)
	}
	for slot, owner := range map[int]string{0: "a", 9: "a", 10: "", 19: "", 20: "b", 29: "b", 30: ""} {
		if got := split.Owner(slot); got != owner {
			t.Errorf("slot %d is at %q", slot, got)
		}
	}
}
