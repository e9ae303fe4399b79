package transport

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Three sentinels have a given name and an announced address each. At each of the six addresses,
// there is no answer, or one that lists any subset of the two peers.
func TestNoSentinelHasTwoVotesWhateverPeersItLists(t *testing.T) {
	const silent, bothPeers, choices = 4, 3, 5
	d := &directory{seeds: []string{"name0", "name1", "name2"}, masterName: "m"}
	for state := range choices * choices * choices * choices * choices * choices {
		var sources []*source
		var story []string
		sentinels := map[int]bool{}
		knowAllPeers := true
		for i := range 6 {
			sentinel := i % 3
			choice := state % choices
			state /= choices
			if choice == silent {
				continue
			}
			s := &source{address: fmt.Sprint("name", sentinel), view: &view{}}
			if i >= 3 {
				s.address = fmt.Sprint("ip", sentinel)
				s.isAnnounced = true
			}
			for bit := range 2 {
				if choice>>bit&1 == 1 {
					s.view.peers = append(s.view.peers, fmt.Sprint("ip", (sentinel+1+bit)%3))
				}
			}
			s.view.voter = strings.Join(s.view.peers, " ")
			sources = append(sources, s)
			story = append(story, fmt.Sprint(s.address, s.view.peers))
			sentinels[sentinel] = true
			knowAllPeers = knowAllPeers && choice == bothPeers
		}
		count := d.countServers(sources)
		if count > len(sentinels) || knowAllPeers && count < len(sentinels) {
			t.Fatalf("%v: counted %d of %d sentinels", story, count, len(sentinels))
		}
	}
}

func TestSentinelsWithoutPeersOutvoteAnotherOnlyIfTheyAreTwo(t *testing.T) {
	alone := func(address string) *source {
		isAnnounced := strings.HasPrefix(address, "ip")
		return &source{address: address, isAnnounced: isAnnounced, view: &view{shards: []shard{{primary: "x"}}}}
	}
	informed := &source{
		address: "name3",
		view:    &view{shards: []shard{{primary: "y"}}, peers: []string{"ip1", "ip2"}, voter: "1 2"},
	}
	names := []string{"name1", "name2", "name3"}
	for _, c := range []struct {
		seeds               []string
		first, second, want string
	}{
		{names, "name1", "ip1", "y"},
		{names, "name1", "name2", "x"},
		{names, "ip1", "ip2", "x"},
		{[]string{"ip1", "name3"}, "ip1", "ip2", "x"},
	} {
		d := &directory{seeds: c.seeds, masterName: "m"}
		elected := d.elect([]*source{alone(c.first), alone(c.second), informed})
		if got := elected.shards[0].primary; got != c.want {
			t.Errorf("%v: elected %s", c, got)
		}
	}
}

func TestAClusterNodeHasOneVoteAtTwoAddresses(t *testing.T) {
	nodes := []string{"ip1", "ip2", "ip3"}
	stale := &view{shards: []shard{{primary: "ip1"}}, peers: nodes}
	current := &view{shards: []shard{{primary: "ip2"}}, peers: nodes}
	d := &directory{transport: &Transport{}, seeds: []string{"name1"}, adopted: stale, sources: map[string]*source{}}
	d.transport.IsCluster = true
	for address, v := range map[string]*view{"name1": stale, "ip1": stale, "ip2": current, "ip3": current} {
		d.sources[address] = &source{address: address, isAnnounced: slices.Contains(nodes, address), view: v}
	}
	voters, size, _ := d.electorate()
	if elected := d.elect(voters); elected != current {
		t.Errorf("elected the stale map %v", elected.shards)
	}
	// Otherwise one silent node of three would keep the other two from being a majority.
	if size != len(nodes) {
		t.Errorf("the cluster has %d nodes, but %d were counted", len(nodes), size)
	}
}

// A sample of two names and three announced addresses would count as three nodes, and two stale ones would win.
func TestASampleOfAClusterHasFiveNodesThatCertainlyDiffer(t *testing.T) {
	d := &directory{transport: &Transport{}, adopted: &view{}, sources: map[string]*source{}}
	d.transport.IsCluster = true
	for node := range 20 {
		name := fmt.Sprint("name", node)
		announced := fmt.Sprint("ip", node)
		d.seeds = append(d.seeds, name)
		d.sources[name] = &source{address: name, wake: make(chan struct{}, 1)}
		d.sources[announced] = &source{address: announced, wake: make(chan struct{}, 1), isAnnounced: true}
	}
	for range 10 {
		d.beginRound(0)
		if _, size, _ := d.electorate(); size != clusterSample {
			t.Fatalf("the sample counts as %d nodes", size)
		}
	}
}
