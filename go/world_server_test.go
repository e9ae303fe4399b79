package tenure

// What the tests change about a server: its clock, and its replies.

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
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
	// offset is how far the servers' clock is ahead of the virtual one.
	offset atomic.Int64
}

// setServerTime needs the virtual server clock.
func (w *world) setServerTime(now time.Time) {
	w.serverClock.Load().offset.Store(int64(time.Until(now)))
}

func (c *serverClock) now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

// useVirtualServerClock must come before the first user.
func (w *world) useVirtualServerClock() { w.useVirtualClockAt(w.admin) }

func (w *world) useVirtualClockAt(server redis.UniversalClient) {
	const prelude = "local virtual_micros = table.remove(ARGV)\nlocal virtual_time = {table.remove(ARGV), virtual_micros}\n"
	clock := &serverClock{copies: map[string]string{}}
	for _, s := range []*wire.Script{wire.AcquireScript, wire.AcquireBatchScript, wire.RenewScript, wire.ReleaseScript,
		wire.ReleaseBatchScript, wire.ShareAcquireScript, wire.ShareRenewScript, wire.ShareReleaseScript,
		wire.CheckedAcquire, wire.CheckedConfirm, wire.CheckedRenew, wire.ReadRecordScript, wire.InspectScript,
		wire.ShareResumeScript} {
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
	micros := c.now().UnixMicro() + 1
	words = append(words, strconv.FormatInt(micros/1e6, 10), strconv.FormatInt(micros%1e6, 10))
	return []byte(encode(words))
}

// The tests share their servers, so none may fail over. The network gives the replies of a changed
// server instead. The runs under faults change real ones.

// pretend answers commands in place of the servers. For nil, the real server answers.
func (w *world) pretend(pretence func(address string, c command) any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pretence = pretence
}

func (w *world) standIn(address string, c command) any {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pretence == nil {
		return nil
	}
	return w.pretence(address, c)
}

// unanswered stands for a reply that never comes.
type unanswered struct{}

// hangUp stands for a server that closes the connection, and does not run the command.
type hangUp struct{}

func encode(value any) string {
	switch value := value.(type) {
	case wire.Refusal:
		return "-" + string(value) + "\r\n"
	case int64:
		return fmt.Sprintf(":%d\r\n", value)
	case string:
		return fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
	case []any:
		text := fmt.Sprintf("*%d\r\n", len(value))
		for _, item := range value {
			text += encode(item)
		}
		return text
	default:
		return ""
	}
}

// answering gives this reply to each command that starts with these words.
func answering(start string, value any) func(string, command) any {
	return func(_ string, c command) any {
		if strings.HasPrefix(strings.Join(c, " "), start) {
			return value
		}
		return nil
	}
}

// each gives all calls of the script to the fault, and lets all else pass.
func each(s *wire.Script, f fault) fault {
	return func(c command) verdict {
		if c.calls(s) {
			return f(c)
		}
		return pass
	}
}

func (n *network) countNamed(name string) (count int) {
	for _, c := range n.commands() {
		if c[0] == name {
			count++
		}
	}
	return count
}

func hostAndPort(address string) []any {
	host, port, _ := net.SplitHostPort(address)
	return []any{host, port}
}
