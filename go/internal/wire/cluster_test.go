package wire

import "testing"

func TestANodeHasAnAddressWhateverItAnnounces(t *testing.T) {
	for _, c := range []struct {
		host any
		want string
	}{
		{"node.example", "node.example:7000"},
		{"fd00::1", "[fd00::1]:7000"},
		{"?", "10.0.0.9:7000"},
		{"", "seed:7000"},
		{nil, "seed:7000"},
		{"127.0.0.1", "seed:7000"},
	} {
		node := []any{c.host, int64(7000), "id", []any{"ip", "10.0.0.9"}}
		ranges := ReadSlots([]any{[]any{int64(0), int64(9), node}}, "seed:1")
		if got := ranges[0].Nodes[0]; got != (Node{Address: c.want, ID: "id"}) {
			t.Errorf("%v: read %v", c.host, got)
		}
	}
}
