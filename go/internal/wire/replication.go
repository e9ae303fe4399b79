package wire

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Listing is what a reply to INFO shows of replication. It is zero if the server hides that, as proxies do.
type Listing struct {
	IsShown, IsPrimary bool
	// Offset is the server's own replication offset.
	Offset int64
	// Followers are online and have acknowledged something, which leaves out a replica that still loads its first
	// copy. The one that is furthest ahead comes first.
	Followers []Follower
	// Departures is how often a follower has left this server. It is known only with HasStatistics, which says that
	// the reply has all three of its terms.
	Departures    int64
	HasStatistics bool
}

// Follower is a replica, or a migration tool that follows the primary as a replica would.
type Follower struct {
	FollowerName
	Offset int64
	// Silence is the time since its last acknowledgement, in whole seconds. A healthy replica sends one each second.
	Silence time.Duration
}

// FollowerName identifies a follower from one listing to the next.
type FollowerName struct {
	IP, Port string
	// Rank counts the followers at the same address that are listed before this one. Behind a sidecar or NAT, all have
	// one address, so they can only be told apart by how far they are.
	Rank int
}

// IsTool reports whether this is a migration tool. It names no port, and so cannot be promoted.
func (n FollowerName) IsTool() bool { return n.Port == "0" }

// ReadListing reads a reply to INFO, which is nil if the server has refused that.
func ReadListing(reply any) Listing {
	var listing Listing
	statistics := 0
	text, _ := reply.(string)
	for line := range strings.Lines(text) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), ":"); {
		case name == "role":
			listing.IsShown = true
			listing.IsPrimary = value == "master"
		case name == "master_repl_offset":
			listing.Offset = parseNumber(value)
		// The server counts each follower that connects as a sync, so those that it no longer has are gone.
		case name == "sync_full" || name == "sync_partial_ok":
			listing.Departures += parseNumber(value)
			statistics++
		case name == "connected_slaves":
			listing.Departures -= parseNumber(value)
			statistics++
		case strings.HasPrefix(name, "slave"):
			if follower, isOnline := readFollower(value); isOnline && follower.Offset > 0 {
				listing.Followers = append(listing.Followers, follower)
			}
		}
	}
	listing.HasStatistics = statistics == 3
	slices.SortStableFunc(listing.Followers, func(a, b Follower) int { return cmp.Compare(b.Offset, a.Offset) })
	for i := range listing.Followers {
		follower := &listing.Followers[i]
		for _, earlier := range listing.Followers[:i] {
			if earlier.IP == follower.IP && earlier.Port == follower.Port {
				follower.Rank++
			}
		}
	}
	return listing
}

// readFollower reads a value such as "ip=10.0.0.1,port=6379,state=online,offset=14,lag=0".
func readFollower(fields string) (follower Follower, isOnline bool) {
	for field := range strings.SplitSeq(fields, ",") {
		switch name, value, _ := strings.Cut(field, "="); name {
		case "ip":
			follower.IP = value
		case "port":
			follower.Port = value
		case "state":
			isOnline = value == "online"
		case "offset":
			follower.Offset = parseNumber(value)
		case "lag":
			follower.Silence = time.Duration(parseNumber(value)) * time.Second
		}
	}
	return follower, isOnline
}
