package topology

import (
	"fmt"
	"testing"

	"example.com/tenure/internal/wire"
)

// Three sentinels have a given name and an announced address each. At each of the six addresses,
// there is no answer, or one that lists any subset of the two peers.
func TestNoSentinelHasTwoVotesWhateverPeersItLists(t *testing.T) {
	const silent, bothPeers, choices = 4, 3, 5
	s := newSources([]string{"name0", "name1", "name2"})
	for state := range choices * choices * choices * choices * choices * choices {
		var votes []sentinelVote
		sentinels := map[int]bool{}
		knowAllPeers := true
		for i, source := range []string{"name0", "name1", "name2", "ip0", "ip1", "ip2"} {
			sentinel := i % 3
			choice := state % choices
			state /= choices
			if choice == silent {
				continue
			}
			vote := sentinelVote{source: source, report: &Primary{}}
			for bit := range 2 {
				if choice>>bit&1 == 1 {
					peer := fmt.Sprint("ip", (sentinel+1+bit)%3)
					vote.peers.Listed = append(vote.peers.Listed, wire.Monitored{Address: peer, ID: peer})
				}
			}
			votes = append(votes, vote)
			sentinels[sentinel] = true
			knowAllPeers = knowAllPeers && choice == bothPeers
		}
		counted := newTally(votes, s).countSentinels(votes)
		if counted > len(sentinels) || knowAllPeers && counted < len(sentinels) {
			t.Fatalf("%v: counted %d of %d sentinels", votes, counted, len(sentinels))
		}
	}
}
