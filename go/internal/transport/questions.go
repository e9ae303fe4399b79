package transport

// The Redis commands for each [topology.Question], and the decoding of their replies.

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/topology"
	"example.com/tenure/internal/wire"
)

func (s *source) askOver(ctx context.Context, c *sourceConnection, question topology.Question) (topology.Event, error) {
	switch question {
	case topology.AskHello:
		// Send HELLO only to make go-redis connect, which it does not do without a command.
		return topology.Hello{}, c.roundTrip(ctx, redis.NewCmd(ctx, "hello", "2"))
	case topology.AskSlots:
		return askForSlots(ctx, c.link, s.address)
	case topology.AskStanding:
		return askForStanding(ctx, c.link)
	case topology.AskPeers:
		peers := s.sentinelCommand(ctx, "sentinels")
		if err := c.roundTrip(ctx, peers); err != nil {
			return nil, err
		}
		return readPeers(peers)
	default:
		return s.askForPrimary(ctx, c, question == topology.AskPrimaryAndPeers)
	}
}

func askForSlots(ctx context.Context, l link, address string) (*topology.SlotMap, error) {
	slots := redis.NewCmd(ctx, "cluster", "slots")
	if err := l.roundTrip(ctx, slots); err != nil {
		return nil, err
	}
	reply, err := slots.Result()
	if wire.LacksCluster(err) {
		return nil, wire.Misconfigured(address + " has cluster support disabled; leave out IsClusterMode")
	}
	if err != nil {
		return nil, err
	}
	ranges := wire.ReadSlots(reply, address)
	if len(ranges) == 0 {
		return nil, errors.New("the cluster has no slots yet")
	}
	return topology.NewSlotMap(ranges), nil
}

func askForStanding(ctx context.Context, l link) (topology.Standing, error) {
	info := redis.NewCmd(ctx, "cluster", "info")
	if err := cmp.Or(l.roundTrip(ctx, info), optionalErr(info)); err != nil {
		return topology.Standing{}, err
	}
	isOK, epoch, hasEpoch := wire.ReadClusterInfo(info.Val())
	if !hasEpoch {
		return topology.Standing{}, nil
	}
	return topology.Standing{IsShown: true, IsOK: isOK, Epoch: epoch}, nil
}

func (s *source) askForPrimary(ctx context.Context, c *sourceConnection, withPeers bool) (topology.Event, error) {
	t := s.transport
	// Ask for the epoch (SENTINEL MASTER) before the address. If a failover falls between the two, the old address then
	// cannot be paired with the new epoch.
	master := s.sentinelCommand(ctx, "master")
	address := s.sentinelCommand(ctx, "get-master-addr-by-name")
	others := s.sentinelCommand(ctx, "sentinels")
	commands := []*redis.Cmd{master, address}
	withPeers = withPeers || !c.hasNamedPrimary
	if withPeers {
		commands = append(commands, others)
	}
	// Without the permission for SENTINEL MASTER, all epochs are zero, and the majority decides.
	switch err := cmp.Or(c.roundTrip(ctx, commands...), address.Err(), optionalErr(master)); {
	case err == redis.Nil:
		return nil, wire.Misconfigured(fmt.Sprintf("the sentinels know no primary named %.64q; check MasterName", t.MasterName))
	case redis.HasErrorPrefix(err, "unknown command"):
		return nil, wire.Misconfigured(s.address + " is no sentinel; check Addrs, or leave out MasterName")
	case err != nil:
		return nil, err
	}
	primary, epoch := wire.ReadPrimary(master.Val(), address.Val())
	reply := topology.Primary{
		Opinion:         topology.Opinion{Epoch: epoch, Address: primary.Address},
		Health:          primary.Health,
		RunID:           primary.ID,
		Hearing:         primary.Hearing,
		IsNewConnection: !c.hasNamedPrimary,
	}
	if withPeers {
		peers, err := readPeers(others)
		if err != nil {
			return nil, err
		}
		reply.Peers = &peers
	}
	if primary.Health == wire.Down {
		// The sentinel knows the primary and reports it down, so a failover is due. Mark the deployment as reached, so
		// that callers do not take the outage for a wrong address.
		t.isReached.Store(true)
	}
	if !c.hasNamedPrimary {
		c.hasNamedPrimary = true
		t.tasks.Start(func() { s.awaitSwitches(c) })
	}
	return reply, nil
}

func (s *source) sentinelCommand(ctx context.Context, name string) *redis.Cmd {
	return redis.NewCmd(ctx, "sentinel", name, s.transport.MasterName)
}

// readPeers decodes the reply to SENTINEL SENTINELS. It fails after a transient error, since without its peers a
// sentinel cannot be told from one of another deployment. After a permanent refusal, such as a missing permission, it
// sets AreHidden, which waives that check.
func readPeers(command *redis.Cmd) (topology.Peers, error) {
	return topology.Peers{Listed: wire.ReadSentinels(command.Val()), AreHidden: command.Err() != nil}, optionalErr(command)
}

// optionalErr returns the error of an optional command. It returns nil if the refusal is permanent, as when the user or
// the server lacks the command.
func optionalErr(command *redis.Cmd) error {
	if wire.IsPermanent(command.Err()) {
		return nil
	}
	return command.Err()
}
