package transport

// How many servers stand behind a number of addresses.

import "slices"

// countVotes counts the servers among the voters that satisfy counts.
func (d *directory) countVotes(voters []*source, counts func(*source) bool) int {
	var counted []*source
	for _, s := range voters {
		if counts(s) {
			counted = append(counted, s)
		}
	}
	return d.countServers(counted)
}

// countServers counts no server twice, although one may answer both at the user's name for it and at
// the address that it announces. The documented permissions do not let a client ask a server for its
// id, so this takes the larger of two sets whose members are certain to differ.
func (d *directory) countServers(sources []*source) int {
	announced := map[string]bool{}
	var aliases []*source
	for _, s := range sources {
		if s.isAnnounced {
			announced[s.identity()] = true
		} else {
			aliases = append(aliases, s)
		}
	}
	givenAndTheirPeers := map[string]bool{}
	for _, s := range sources {
		mayBeItsAlias := func(alias *source) bool { return !alias.hasPeer(s) }
		if slices.Contains(d.seeds, s.address) || !slices.ContainsFunc(aliases, mayBeItsAlias) {
			givenAndTheirPeers[s.identity()] = true
		}
	}
	return max(len(announced), len(givenAndTheirPeers))
}

// identity is the same for two addresses of a sentinel that has listed the same peers at both.
func (s *source) identity() string {
	if !s.listsOnlyOthers() {
		return s.address
	}
	return s.view.voter
}

// hasPeer reports whether s has shown that other is another server.
func (s *source) hasPeer(other *source) bool {
	return s.listsOnlyOthers() && slices.Contains(s.view.peers, other.address)
}

// listsOnlyOthers is false for a node of a cluster, whose map includes the node itself.
func (s *source) listsOnlyOthers() bool {
	return s.view != nil && s.view.voter != ""
}
