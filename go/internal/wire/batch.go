package wire

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// BatchKind is what the requests of a batch have in common.
type BatchKind struct {
	script    *Script
	ttl       time.Duration
	withFence bool
	// entryEnd is the part of a queue entry that follows the lock token.
	entryEnd       string
	otherLibraries bool
}

// BatchKindOf returns the kind of batch that a request can join. It reports false if the request needs a script of its
// own.
func BatchKindOf(request Request) (kind BatchKind, canBatch bool) {
	switch r := request.(type) {
	case Acquire:
		kind = BatchKind{script: AcquireBatchScript, ttl: r.TTL, entryEnd: strings.TrimPrefix(r.WaiterInfo.Entry, r.Token)}
		kind.otherLibraries = r.OtherLibraries
		return kind, !r.IsShare && r.WaiterInfo.Ticket == "" && r.WaiterInfo.Backdate == 0 && r.WaiterInfo.Suspect == ""
	case Renew:
		return BatchKind{script: r.Script(), ttl: r.TTL, withFence: r.WithFence}, true
	case Release:
		kind = BatchKind{script: ReleaseBatchScript, entryEnd: strings.TrimPrefix(r.Entry, r.Token)}
		kind.otherLibraries = r.OtherLibraries
		return kind, !r.IsShare && !r.Tombstone && !r.HasLongTTL && r.CoolDown == nil && r.Timeouts.Count == 0 && !r.IsOfQuorum
	default:
		return kind, false
	}
}

// Batch is up to [MaxBatch] requests of one [BatchKind], which share a script.
type Batch []Request

func (b Batch) kind() BatchKind {
	kind, _ := BatchKindOf(b[0])
	return kind
}

// Script returns the script that serves all members of the batch.
func (b Batch) Script() *Script { return b.kind().script }

// Encode returns the one script call for the whole batch.
func (b Batch) Encode() Call {
	kind := b.kind()
	if kind.script == RenewScript {
		return b.encodeRenewals()
	}
	if kind.script == ShareRenewScript {
		return b.encodeRenewalsOfShares()
	}
	keys := make([]string, 3*len(b))
	locks, queues, fences := keys[:len(b)], keys[len(b):], keys[2*len(b):]
	tokens := make([]string, len(b))
	hasRepeats := "0"
	for i, member := range b {
		own, token := keysAndToken(member)
		if slices.Contains(locks[:i], own.Lock) {
			hasRepeats = "1"
		}
		locks[i] = own.Lock
		queues[i] = own.Queue
		fences[i] = own.Fence
		tokens[i] = token
	}
	count := strconv.Itoa(len(b))
	var args []string
	if kind.script == AcquireBatchScript {
		args = append([]string{count, millis(kind.ttl), fenceTTL(kind.ttl), kind.entryEnd, others(kind.otherLibraries), hasRepeats}, tokens...)
	} else {
		args = []string{count, millis(FenceRetention), kind.entryEnd, others(kind.otherLibraries), strings.Join(tokens, " "), ""}
	}
	return scriptCall(kind.script, keys, args)
}

func keysAndToken(member Request) (Keys, string) {
	if acquire, isAcquire := member.(Acquire); isAcquire {
		return acquire.Keys, acquire.Token
	}
	release := member.(Release)
	return release.Keys, release.Token
}

func (b Batch) encodeRenewals() Call {
	kind := b.kind()
	var keys []string
	args := []string{strconv.Itoa(len(b)), millis(kind.ttl), wordIf(kind.withFence, fenceTTL(kind.ttl))}
	for _, member := range b {
		renew := member.(Renew)
		keys = append(keys, renew.Lock)
		if kind.withFence {
			keys = append(keys, renew.Fence)
		}
		args = append(args, renew.Token)
	}
	return scriptCall(RenewScript, keys, args)
}

// encodeRenewalsOfShares names a lock once for all its shares that follow each other.
func (b Batch) encodeRenewalsOfShares() Call {
	kind := b.kind()
	ttl, retention := millis(kind.ttl), wordIf(kind.withFence, millis(FenceRetention))
	keys := make([]string, 0, 4*len(b))
	args := make([]string, 0, 4*len(b))
	for len(b) > 0 {
		count := 1
		for count < len(b) && b[count].Key() == b[0].Key() {
			count++
		}
		keys = append(keys, b[0].(Renew).all()...)
		args = append(args, strconv.Itoa(count), retention)
		for _, member := range b[:count] {
			args = append(args, member.(Renew).Token, ttl)
		}
		b = b[count:]
	}
	return scriptCall(ShareRenewScript, keys, args)
}

// HasRoomFor reports whether the batch can take a further request of its kind.
func (b Batch) HasRoomFor(request Request) bool {
	if len(b) >= MaxBatch {
		return false
	}
	if request.Script() != ShareRenewScript {
		return true
	}
	key, ofLock := request.Key(), 0
	for _, member := range b {
		if member.(Renew).Lock == key {
			ofLock++
		}
	}
	return ofLock < maxSharesOfALock
}

// Decode returns an answer for each member. Members that the reply does not mention have succeeded, and share one
// answer. A part of the reply that cannot be matched to a member fails the whole batch, since skipping it could turn a
// failure into a success.
func (b Batch) Decode(number string, reply any) ([]*Answer, error) {
	parts, _ := reply.([]any)
	if len(parts) == 0 || parts[0] != number {
		return nil, ErrStrayReply
	}
	parts = parts[1:]
	script := b.Script()
	usual := &Answer{Kind: script.usual}
	renews := script == RenewScript || script == ShareRenewScript
	switch {
	case renews && len(parts) == 1 && parts[0] == string(Renewed):
		usual.Kind = Renewed
		parts = nil
	case renews && len(parts) != len(b):
		return nil, ErrStrayReply
	case script == AcquireBatchScript && len(parts) > 0:
		usual.FencingToken = flatten(parts[0]).Number(0)
		parts = parts[1:]
	}
	answers := slices.Repeat([]*Answer{usual}, len(b))
	for i, part := range parts {
		fields := flatten(part)
		if !renews {
			i = int(fields.Number(0)) - 1
			if i < 0 || i >= len(b) {
				return nil, ErrStrayReply
			}
			fields = fields[1:]
		}
		answer := readAnswer(fields)
		answers[i] = &answer
	}
	return answers, nil
}

// MaxBatch is the most requests in one batch. It keeps a script well below a millisecond.
const MaxBatch = 64

// maxSharesOfALock is the most shares of one lock that a batch renews. It keeps the scripts short at a lock with
// thousands of readers.
const maxSharesOfALock = 8
