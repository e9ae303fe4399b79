package tenure

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

var (
	acquireBatchScript = embedded("acquire_batch", "granted")
	releaseBatchScript = embedded("release_batch", "released")
)

// probe finds out whether the connection leads to one server. Behind a sharding proxy, the server of
// a batch's first key would grant locks that another server holds.
func (c *connection) probe(ctx context.Context) error {
	client := c.node.client
	if c.isOneServer || c.mode != "standalone" || client.isCluster || client.avoidsBatches || time.Now().Before(c.nextProbe) {
		return nil
	}
	// It changes nothing, and proxies do not offer it.
	tracking := redis.NewCmd(ctx, "client", "tracking", "off")
	err := c.send(ctx, tracking)
	c.isOneServer = err == nil && tracking.Err() == nil
	c.nextProbe = time.Now().Add(refusedPause)
	return err
}

// batchKind is what the calls of a batch have in common.
type batchKind struct {
	script                  *script
	ttl, fenceTTL, entryEnd string
}

// batchKind has no script if the call needs one of its own. scripts.go has the order of the arguments.
func (c *call) batchKind() batchKind {
	arg := reply(c.args).text
	switch hash := c.script.hash; {
	case hash == renewScript.hash:
		return batchKind{script: &renewScript, ttl: arg(1), fenceTTL: arg(2)}
	case hash == acquireScript.hash && len(c.args) <= 4:
		entryEnd := strings.TrimPrefix(arg(3), arg(0))
		return batchKind{script: &acquireBatchScript, ttl: arg(1), fenceTTL: arg(2), entryEnd: entryEnd}
	case hash == releaseScript.hash && arg(4) == "" && arg(5) == "":
		return batchKind{script: &releaseBatchScript, entryEnd: strings.TrimPrefix(arg(7), arg(0))}
	default:
		return batchKind{}
	}
}

// evalInBatches is eval with one script for like calls, where that is safe.
func (p pipeline) evalInBatches(ctx context.Context, calls []*call) {
	if !p.isOneServer || len(calls) < 2 {
		p.eval(ctx, calls)
		return
	}
	batches := inBatches(calls)
	p.eval(ctx, batches)
	var again []*call
	for _, batch := range batches {
		for _, member := range batch.members {
			member.number = batch.number
			if batch.err != nil {
				member.err = batch.err
			}
		}
		if batch.members != nil && batch.err != nil && !p.node.isStale(batch.err) {
			// The refusal may concern only one of the keys.
			again = append(again, batch.members...)
			p.isOneServer = p.isOneServer && !redis.HasErrorPrefix(batch.err, "CROSSSLOT")
		}
	}
	p.eval(ctx, again)
}

func inBatches(calls []*call) []*call {
	var groups [][]*call
	newest := map[batchKind]int{}
	for _, call := range calls {
		kind := call.batchKind()
		i, exists := newest[kind]
		if !exists || kind.script == nil || len(groups[i]) == maxBatch {
			i = len(groups)
			newest[kind] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], call)
	}
	batches := make([]*call, len(groups))
	for i, members := range groups {
		batches[i] = newBatch(members)
	}
	return batches
}

func newBatch(members []*call) *call {
	if len(members) == 1 {
		return members[0]
	}
	kind := members[0].batchKind()
	count := strconv.Itoa(len(members))
	batch := &call{members: members, script: *kind.script}
	if kind.script == &renewScript {
		batch.args = []string{count, kind.ttl, kind.fenceTTL}
		for _, member := range members {
			batch.keys = append(batch.keys, member.keys...)
			batch.args = append(batch.args, member.args[3])
		}
		return batch
	}
	var locks, fences, queues, tokens []string
	hasRepeats := "0"
	for _, member := range members {
		if slices.Contains(locks, member.keys[0]) {
			hasRepeats = "1"
		}
		locks = append(locks, member.keys[0])
		fences = append(fences, member.keys[1])
		queues = append(queues, member.keys[2])
		tokens = append(tokens, member.args[0])
	}
	batch.keys = slices.Concat(locks, queues, fences)
	if kind.script == &acquireBatchScript {
		batch.args = append([]string{count, kind.ttl, kind.fenceTTL, kind.entryEnd, "", hasRepeats}, tokens...)
	} else {
		batch.args = []string{count, millis(fenceRetention), kind.entryEnd, "", strings.Join(tokens, " "), ""}
	}
	return batch
}

// split gives each member its reply. A member without one has succeeded, so any part that is not
// understood fails the whole batch.
func (c *call) split(answer any) error {
	parts, _ := answer.([]any)
	if len(parts) == 0 || parts[0] != c.number.text {
		return errStrayReply
	}
	parts = parts[1:]
	usual := reply{c.script.usual}
	renews := c.script.hash == renewScript.hash
	switch {
	case renews && len(parts) == 1 && parts[0] == "renewed":
		usual = reply{"renewed"}
		parts = nil
	case renews && len(parts) != len(c.members):
		return errStrayReply
	case c.script.hash == acquireBatchScript.hash && len(parts) > 0:
		usual = append(usual, flatten(parts[0])...)
		parts = parts[1:]
	}
	for _, member := range c.members {
		member.reply = usual
	}
	for i, part := range parts {
		fields := flatten(part)
		if !renews {
			i = int(fields.number(0)) - 1
			if i < 0 || i >= len(c.members) {
				return errStrayReply
			}
			fields = fields[1:]
		}
		c.members[i].reply = fields
		if fields.text(0) == "error" {
			c.members[i].err = refusal(fields.text(1))
		}
	}
	return nil
}

// maxBatch keeps a script well below a millisecond.
const maxBatch = 64
