package tenure

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// call is one command of a pipeline: a copy of a request, or a batch of such calls.
type call struct {
	request *request
	members []*call

	script     script
	keys, args []string
	number     tracer
	command    *redis.Cmd

	reply reply
	err   error
}

// pipeline sends requests of one lane over one connection.
type pipeline struct {
	*connection
	lane              laneKind
	shortest, longest time.Duration
}

// carry returns a finished call for each request that is still wanted.
func (c *connection) carry(requests []*request) []*call {
	p := pipeline{connection: c, lane: requests[0].lane, shortest: requests[0].limit}
	for _, r := range requests {
		p.shortest = min(p.shortest, r.limit)
		p.longest = max(p.longest, r.limit)
	}
	// Hooks see the values of the first caller's context.
	ctx := context.WithoutCancel(requests[0].ctx)
	limit := p.longest
	var err error
	if !c.isOpen {
		err = c.open(ctx, max(2*limit, 2*minSilence))
	} else if p.lane != renewals {
		// The connection may have died silently, so keep time for a new one unless the server is far.
		// A renewal is tried again anyway, and a late answer may save its lease.
		limit = min(limit, max(limit/2, minSilence+2*c.openingTime+p.replicaLimit()))
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err == nil && len(requests) > 1 {
		err = c.probe(ctx)
	}

	calls := make([]*call, 0, len(requests))
	for _, r := range requests {
		if err != nil {
			calls = append(calls, &call{request: r, err: err})
		} else if r.board(c) {
			calls = append(calls, c.newCall(r))
		}
	}
	if err == nil {
		p.evalInBatches(ctx, calls)
		for _, call := range calls {
			// A whole command has no request number that could tell.
			call.request.land(call.number.wasWritten || call.script.text == "", call.err)
			if call.err == nil && call.request.proveAt > 0 {
				c.proven[call.script.hash] = true
			}
		}
	}
	// A server that admits no further connection may still serve the open ones.
	if c.isOpen && slices.ContainsFunc(calls, func(call *call) bool { return c.node.isStale(call.err) }) {
		c.node.distrust(c)
	}
	return calls
}

func (c *connection) newCall(r *request) *call {
	args := r.args
	if r.proveAt > 0 && !c.proven[r.script.hash] {
		args = slices.Clone(args)
		args[r.proveAt] = "prove"
	}
	// The scripts are faster without empty arguments at the end.
	for args[len(args)-1] == "" {
		args = args[:len(args)-1]
	}
	return &call{request: r, script: r.script, keys: r.keys, args: args}
}

// eval sends hashes first, then the text of each missing script once, and at last only texts: behind
// a proxy, a text reaches only one of the servers.
func (p pipeline) eval(ctx context.Context, calls []*call) {
	for round := 0; round < 3 && len(calls) > 0; round++ {
		onlyTexts := round == 2 || time.Now().Before(p.nextEvalsha)
		isLoaded := map[string]bool{}
		for _, call := range calls {
			call.number.text = strconv.FormatUint(p.node.client.requests.Add(1), 10)
			call.prepare(ctx, onlyTexts || round == 1 && !isLoaded[call.script.hash])
			isLoaded[call.script.hash] = true
		}
		p.exchange(ctx, calls)
		var again []*call
		for _, call := range calls {
			if call.err == nil || !wasAnswered(call.err) || call.request != nil && call.request.isOver() {
				continue
			}
			if strings.Contains(call.err.Error(), "'evalsha'") {
				p.nextEvalsha = time.Now().Add(refusedPause)
				again = append(again, call)
			} else if redis.HasErrorPrefix(call.err, "NOSCRIPT") {
				again = append(again, call)
			}
		}
		calls = again
	}
}

// exchange makes one round trip, and gives each call its reply or its error.
func (p pipeline) exchange(ctx context.Context, calls []*call) {
	commands := make([]*redis.Cmd, 0, len(calls)+2)
	for _, call := range calls {
		if call.request != nil && call.request.isAsking {
			commands = append(commands, redis.NewCmd(ctx, "asking"))
		}
		commands = append(commands, call.command)
	}
	var wait, hello *redis.Cmd
	replicas := p.node.client.replicas
	if p.replicaLimit() > 0 {
		// WAIT covers the earlier writes of its own connection.
		wait = redis.NewCmd(ctx, "wait", replicas, p.replicaLimit().Milliseconds())
		commands = append(commands, wait)
	}
	if p.lane == renewals && p.mode != "" {
		// A demoted primary keeps its connections. HELLO comes last, since a script may have waited
		// for the write pause of that very failover.
		hello = redis.NewCmd(ctx, "hello", "2")
		commands = append(commands, hello)
	}
	err := p.send(ctx, commands...)
	if err == nil && hello != nil {
		err = p.checkRole(hello)
	}
	for _, call := range calls {
		call.err = err
		if err == nil {
			call.err = call.read()
		}
		if wait != nil {
			call.requireReplicas(wait, replicas)
		}
	}
}

// replicaLimit is zero if the pipeline waits for no replica. It leaves time to report too few of them.
func (p pipeline) replicaLimit() time.Duration {
	if p.node.client.replicas == 0 || p.lane == releases {
		return 0
	}
	return max(time.Millisecond, p.shortest/2)
}

func (c *call) prepare(ctx context.Context, withText bool) {
	words := make([]any, 0, 4+len(c.keys)+len(c.args))
	if c.script.text != "" {
		if withText {
			words = append(words, "eval", c.script.text)
		} else {
			words = append(words, "evalsha", c.script.hash)
		}
		words = append(words, strconv.Itoa(len(c.keys)))
		for _, key := range c.keys {
			words = append(words, key)
		}
		words = append(words, &c.number)
	}
	for _, arg := range c.args {
		words = append(words, arg)
	}
	c.command = redis.NewCmd(ctx, words...)
}

func (c *call) read() error {
	answer, err := c.command.Result()
	if err != nil {
		return err
	}
	if c.members != nil {
		return c.split(answer)
	}
	if c.script.text == "" {
		c.reply = flatten(answer)
		return nil
	}
	var fields reply
	if short, isShort := answer.(string); isShort {
		number, rest, _ := strings.Cut(short, " ")
		fields = reply{number, c.script.usual, rest}
	} else {
		fields = flatten(answer)
	}
	if fields.text(0) != c.number.text {
		return errStrayReply
	}
	c.reply = fields[1:]
	return nil
}

// requireReplicas fails a grant or a renewal that too few replicas have. A loss needs none of them.
func (c *call) requireReplicas(wait *redis.Cmd, replicas int) {
	for _, member := range c.members {
		member.requireReplicas(wait, replicas)
	}
	if kind := c.reply.text(0); c.err != nil || kind != "granted" && kind != "shared" && kind != "renewed" {
		return
	}
	count, err := wait.Int()
	if err == nil && count < replicas {
		err = refusal(fmt.Sprintf("only %d of %d replicas have acknowledged the lock; check the replication", count, replicas))
	}
	c.err = err
}

// minSilence is more than a healthy server on a busy machine adds to a round trip.
const minSilence = 250 * time.Millisecond
