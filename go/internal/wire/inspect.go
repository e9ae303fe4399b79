package wire

import (
	"strconv"
	"strings"
	"time"
)

// Inspect reads the state of a lock. A replica refuses it.
type Inspect struct{ Keys }

func (Inspect) Script() *Script { return InspectScript }

func (i Inspect) Encode(bool) Call {
	// Always include the key of the shares, since readers or permit holders may have the lock even if an exclusive Lock
	// asks.
	i.IsShare = true
	return newCall(InspectScript, i.all(), strconv.Itoa(maxListed), "0")
}

// Inspection is the state of a lock. Its values and tokens are secrets; see [LabelOf].
type Inspection struct {
	// Key is the answer about the lock's key: [Free], [Held] or [WrongType], with MillisLeft.
	Key Answer
	// Fault is [BadFence], [BadQueue] or empty.
	Fault Kind
	// LastFencingToken is the fencing token of the lock's last grant, or zero if the server has none.
	LastFencingToken int64
	// SinceLastGrant is the time since the last grant, read from its fencing token. It is zero if that token is no
	// plausible time.
	SinceLastGrant time.Duration

	Waiting int64
	Waiters []Waiter

	PermitsInUse int64
	Shares       []Share
}

// Waiter is an entry of the queue.
type Waiter struct {
	Token string
	// WaitingFor is how long the waiter has waited, going by the time in its [Ticket]. It is zero if the ticket is no
	// plausible time.
	WaitingFor time.Duration
}

// Share is a reader or a holder of permits.
type Share struct {
	Token      string
	MillisLeft int64
}

// decodeInspection reads the reply to an [Inspect]. It does not flatten the reply, whose lists can have any length and
// any content.
func decodeInspection(number string, reply any) (Answer, error) {
	parts, _ := reply.([]any)
	if len(parts) < 8 || parts[0] != number {
		return Answer{}, ErrStrayReply
	}
	part := func(i int) replyFields {
		if i >= len(parts) {
			return nil
		}
		return flatten(parts[i])
	}
	clock := part(1).Number(0)
	found := &Inspection{
		Key:              readAnswer(replyFields{part(7).Text(0), part(8).Text(0)}),
		LastFencingToken: part(3).Number(0),
		Waiting:          part(5).Number(0),
		PermitsInUse:     part(11).Number(0),
	}
	found.Key.MillisLeft = part(9).Number(0)
	found.SinceLastGrant = age(found.LastFencingToken, clock)
	if fault := part(4).Text(0); fault != "" {
		found.Fault = readAnswer(replyFields{string(BadFence), fault}).Kind
	}
	for entries := part(6); len(entries) >= 2; entries = entries[2:] {
		token, _, _ := strings.Cut(entries.Text(0), " ")
		found.Waiters = append(found.Waiters, Waiter{Token: token, WaitingFor: age(entries.Number(1), clock)})
	}
	for shares := part(12); len(shares) >= 2; shares = shares[2:] {
		found.Shares = append(found.Shares, Share{Token: shares.Text(0), MillisLeft: shares.Number(1)})
	}
	return Answer{Kind: Inspected, Inspection: found}, nil
}

// age returns how long ago the server took a fencing token or a ticket from its clock, or zero if the value is no
// plausible time.
func age(drawnMicros, clockMicros int64) time.Duration {
	if drawnMicros > clockMicros || drawnMicros < clockMicros-maxAge.Microseconds() {
		return 0
	}
	return time.Duration(clockMicros-drawnMicros) * time.Microsecond
}

const (
	// maxListed is the most waiters, and the most shares, that an inspection reads, so that it does not block the
	// server.
	maxListed = 100
	// maxAge is the largest plausible age of a fencing token or a ticket. An older value has not come from a clock.
	maxAge = 365 * 24 * time.Hour
)
