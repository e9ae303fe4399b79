package tenure

import (
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/overload"
	"example.com/tenure/internal/wire"
)

// serverClock gives the scripts the virtual time, by which tickets and overloads then age. Keys still
// expire in real time.
type serverClock struct {
	// copies has the hash of a script's copy that takes the time from its last arguments.
	copies map[string]string
}

// useVirtualServerClock must come before the first user.
func (w *world) useVirtualServerClock() { w.useVirtualClockAt(w.admin) }

func (w *world) useVirtualClockAt(server redis.UniversalClient) {
	const prelude = "local virtual_micros = table.remove(ARGV)\nlocal virtual_time = {table.remove(ARGV), virtual_micros}\n"
	clock := &serverClock{copies: map[string]string{}}
	for _, s := range []*wire.Script{wire.AcquireScript, wire.AcquireBatchScript, wire.RenewScript, wire.ReleaseScript,
		wire.ReleaseBatchScript, wire.ShareAcquireScript, wire.ShareRenewScript, wire.ShareReleaseScript,
		wire.CheckedAcquire, wire.CheckedConfirm, wire.CheckedRenew} {
		text := strings.ReplaceAll(s.Text, "redis.call('TIME')", "(virtual_time)")
		w.check(!strings.Contains(text, "'TIME')"), "a script reads the clock in another way")
		hash, err := server.ScriptLoad(w.Context(), prelude+text).Result()
		w.ok(err)
		clock.copies[s.Hash] = hash
	}
	w.serverClock.Store(clock)
}

// tombstones is added to the time in the score of the overload's mark, whose last digit is crowdTimeouts.
const tombstones = 8e15

// isMarkedOverloaded needs the virtual server clock.
func (w *world) isMarkedOverloaded() bool {
	mark := int64(w.admin.ZScore(w.Context(), wire.QueueKey(w.key), "!overload").Val()) - tombstones
	return mark%10 == overload.CrowdTimeouts && mark > time.Now().UnixMilli()
}

// markOverloaded needs the virtual server clock.
func (w *world) markOverloaded(key string, span time.Duration) {
	end := time.Now().Add(span).UnixMilli()
	mark := redis.Z{Member: "!overload", Score: float64(tombstones + end - end%10 + overload.CrowdTimeouts)}
	w.ok(w.admin.ZAdd(w.Context(), wire.QueueKey(key), mark).Err())
}

// rewrite returns what the server gets for a request.
func (c *serverClock) rewrite(request frame) []byte {
	if c == nil || request.words[0] != "evalsha" || c.copies[request.words[1]] == "" {
		return request.raw
	}
	words := []any{"evalsha", c.copies[request.words[1]]}
	for _, word := range request.words[2:] {
		words = append(words, word)
	}
	// A real clock is seldom at a whole millisecond, which marks a drawn ticket.
	micros := time.Now().UnixMicro() + 1
	words = append(words, strconv.FormatInt(micros/1e6, 10), strconv.FormatInt(micros%1e6, 10))
	return []byte(encode(words))
}
