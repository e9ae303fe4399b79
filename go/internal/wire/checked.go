package wire

// The requests to one server of a quorum.

import (
	"strconv"
	"time"

	"example.com/tenure/internal/clock"
)

// The scripts that a [Checked] can run.
var (
	CheckedAcquire = embedded("checked_acquire", Script{CanProve: true})
	CheckedConfirm = embedded("checked_confirm", Script{})
	CheckedRenew   = embedded("checked_renew", Script{})
)

// Checked is a request that also checks the server's marker, so its answer has a [Ballot].
type Checked struct {
	Step *Script
	Keys
	Token string
	TTL   time.Duration
	// FencingToken is the one to propose or to confirm.
	FencingToken int64
	// Restores says that an acquisition only gives the server the missing key of a valid lease. The server never sees
	// this field. It lets the request through to a server that evicts keys.
	Restores bool

	// MaxTTL is the longest TTL of a lock that the server may have forgotten.
	MaxTTL    time.Duration
	Database  int
	IsDurable bool
	// SentAt is when the client sent the request. With it, a closed server can measure how long it has been closed by
	// the client's clock as well as its own.
	SentAt time.Time
}

// Ballot says whether an answer counts as a vote.
type Ballot struct {
	Marker    Marker
	ClosedFor time.Duration
	// Clock is the server's time in microseconds. Only an acquisition reports it.
	Clock int64
}

// Marker is the result of checking a server's marker. Any value but the constants below says that the marker's key is
// unusable.
type Marker string

// Only an eligible server votes.
const (
	MarkerEligible Marker = "eligible"
	MarkerNew      Marker = "new"
	MarkerChanged  Marker = "changed"
	MarkerHidden   Marker = "hidden"
)

func (c Checked) Script() *Script { return c.Step }

func (c Checked) Encode(proves bool) Call {
	keys := append(make([]string, 0, 5), c.Lock, c.Fence, c.Queue)
	args := make([]string, 0, 15)
	ttl := millis(c.TTL)
	switch c.Step {
	case CheckedAcquire:
		args = append(args, c.Token, ttl, millis(c.TTL+voteRetention), "", digits(c.FencingToken))
		if proves {
			args = append(args, "", "", "", "", "prove")
		}
	case CheckedConfirm:
		args = append(args, c.Token, digits(c.FencingToken), ttl, millis(voteRetention))
	case CheckedRenew:
		keys = keys[:2]
		args = append(args, "1", ttl, millis(c.TTL+voteRetention), c.Token)
	}
	span := c.MaxTTL.Milliseconds() + clock.Drift(c.MaxTTL).Milliseconds()
	args = append(args, digits(span), digits(c.SentAt.UnixMilli()), strconv.Itoa(c.Database), wordIf(c.IsDurable, "1"), "check")
	return newCall(c.Step, append(keys, markerReceiptKey, MarkerKey), args...)
}

// decode reads the reply to a checked request, with its [Ballot]. It reports a successful confirmation as [Granted].
func (c Checked) decode(number string, fields replyFields) (Answer, error) {
	end := len(fields) - 2
	if end < 2 || fields[0] != number {
		return Answer{}, ErrStrayReply
	}
	ballot := &Ballot{Marker: Marker(fields[end]), ClosedFor: time.Duration(fields.Number(end+1)) * time.Millisecond}
	answer := readAnswer(fields[1:end])
	switch {
	case c.Step == CheckedAcquire:
		answer.LastFencingToken = fields.Number(end - 2)
		ballot.Clock = fields.Number(end - 1)
	case c.Step == CheckedConfirm && fields[2] == "ours":
		answer = Answer{Kind: Granted, FencingToken: fields.Number(3)}
	case c.Step == CheckedConfirm:
		answer = readAnswer(fields[2:end])
	}
	answer.Ballot = ballot
	return answer, nil
}

// WithNewSecret returns a copy of a lock token with a new random secret, for another round of votes. It keeps the
// label, and the mark of a candidate in an election.
func WithNewSecret(token string) string {
	const random = secretDigits - len(candidate)
	return randomHex(random) + token[random:]
}

func digits(number int64) string { return strconv.FormatInt(number, 10) }

const (
	// MarkerKey is the key of a server's marker, which shows whether the server may have lost locks.
	MarkerKey        = "tenure:marker"
	markerReceiptKey = "tenure:{tenure:marker}:receipt"
	// voteRetention is the retention of fence keys on a quorum. The extra hour covers a proposed fencing token that is
	// an hour behind the server's clock.
	voteRetention = FenceRetention + time.Hour
)
