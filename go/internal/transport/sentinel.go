package transport

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
)

func (d *directory) askSentinel(ctx context.Context, link link, address string) (*view, error) {
	master := redis.NewCmd(ctx, "sentinel", "master", d.masterName)
	// The leader of a failover gives the new epoch with the old address in its first reply.
	primary := redis.NewCmd(ctx, "sentinel", "get-master-addr-by-name", d.masterName)
	others := redis.NewCmd(ctx, "sentinel", "sentinels", d.masterName)
	err := cmp.Or(link.roundTrip(ctx, master, primary, others), primary.Err())
	switch {
	case err == redis.Nil:
		return nil, wire.Misconfigured(fmt.Sprintf("the sentinels know no primary named %.64q; check MasterName", d.masterName))
	case redis.HasErrorPrefix(err, "unknown command"):
		return nil, wire.Misconfigured(address + " is no sentinel; check Addrs, or leave out MasterName")
	case err != nil:
		return nil, err
	}
	hostAndPort := wire.Flatten(primary.Val())
	v := &view{
		shards: []shard{{last: wire.SlotCount - 1, primary: net.JoinHostPort(hostAndPort.Text(0), hostAndPort.Text(1))}},
	}
	// Without the permission, all epochs are zero, and the majority decides.
	v.epoch, _ = strconv.ParseInt(wire.Field(master.Val(), "config-epoch"), 10, 64)
	if wire.Field(master.Val(), "ip") == hostAndPort.Text(0) && wire.Field(master.Val(), "port") == hostAndPort.Text(1) {
		v.runID = wire.Field(master.Val(), "runid")
		v.isDown = strings.Contains(wire.Field(master.Val(), "flags"), "_down")
	}
	if v.isDown {
		// A failover is due, so an unreachable primary is no sign of a wrong address.
		d.transport.isReached.Store(true)
	}
	peers, areListed := others.Val().([]any)
	for _, peer := range peers {
		v.peers = append(v.peers, net.JoinHostPort(wire.Field(peer, "ip"), wire.Field(peer, "port")))
		v.ids = append(v.ids, wire.Field(peer, "runid"))
	}
	// A sentinel lists all but itself, which identifies it without a further permission.
	slices.Sort(v.ids)
	v.voter = strings.Join(v.ids, " ")
	if areListed {
		v.ids = append(v.ids, cmp.Or(v.runID, v.shards[0].primary))
	}
	return v, nil
}

// awaitSwitches asks all sentinels as soon as this one announces a failover. If the subscription
// fails, the regular questions find the new primary.
func (d *directory) awaitSwitches(ctx context.Context, address string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	messages, err := d.transport.subscribe(ctx, d.options, address, "+switch-master")
	for err == nil {
		var message *redis.Message
		message, err = messages.ReceiveMessage(ctx)
		if err == nil && strings.HasPrefix(message.Payload, d.masterName+" ") {
			d.refresh(0)
		}
	}
}
