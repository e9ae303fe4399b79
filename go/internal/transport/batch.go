package transport

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/connect"
	"example.com/tenure/internal/wire"
)

// probe finds out whether the connection leads to one server, so that requests can be batched. Behind a sharding proxy,
// the server of a batch's first key would grant locks that another server holds.
func (p pipeline) probe(ctx context.Context) error {
	t := p.node.transport
	if p.isOneServer || !p.greeting.IsStandalone || t.IsCluster || t.AvoidsBatches || time.Now().Before(p.nextProbe) {
		return nil
	}
	tracking := redis.NewCmd(ctx, wire.TrackingOff("").Encode(false).Words(nil, false)...)
	err := p.roundTrip(ctx, tracking)
	p.isOneServer = err == nil && tracking.Err() == nil
	if !connect.IsOutage(tracking.Err()) {
		p.nextProbe = time.Now().Add(RefusedPause)
	}
	return err
}

// evalInBatches is eval, but combines calls of the same kind into one script where that is safe.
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
			// The refusal may concern only one of the keys, so send the members again one by one.
			again = append(again, batch.members...)
			p.isOneServer = p.isOneServer && !wire.IsCrossSlot(batch.err)
		}
	}
	p.eval(ctx, again)
}

func inBatches(calls []*call) []*call {
	var batches []*call
	newest := map[wire.BatchKind]*call{}
	for _, member := range calls {
		body := member.request.body
		kind, canBatch := wire.BatchKindOf(body)
		if !canBatch || member.proves {
			batches = append(batches, member)
			continue
		}
		open := newest[kind]
		if open == nil || !open.batch.HasRoomFor(body) {
			open = &call{}
			newest[kind] = open
			batches = append(batches, open)
		}
		open.members = append(open.members, member)
		open.batch = append(open.batch, body)
	}
	for i, batch := range batches {
		if len(batch.members) == 1 {
			batches[i] = batch.members[0]
		} else if batch.members != nil {
			batch.script = batch.batch.Script()
		}
	}
	return batches
}

// split decodes the reply to a batch, and gives each member its answer.
func (c *call) split(reply any) error {
	answers, err := c.batch.Decode(c.number.String(), reply)
	for i, answer := range answers {
		c.members[i].answer = answer
		c.members[i].err = answer.Refusal()
	}
	return err
}
