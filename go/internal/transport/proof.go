package transport

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/connect"
	"example.com/tenure/internal/topology"
	"example.com/tenure/internal/wire"
)

// recognize checks that a primary's address has not gone to a server of another deployment, which would grant locks
// that are held.
func (d *directory) recognize(ctx context.Context, c *connection) error {
	if d.transport.IsVoter {
		return d.recognizeVoter(ctx, c)
	}
	if d.only != nil {
		return nil
	}
	address := c.node.address
	d.mu.Lock()
	proof := d.view.RequiredProof(address)
	d.mu.Unlock()
	if d.transport.MasterName == "" {
		slots, err := askForSlots(ctx, c.link, address)
		if err != nil {
			return fmt.Errorf("%s does not answer as a node of the cluster: %v", address, err)
		}
		if !proof.Admits(slots) {
			return topology.OfAnotherCluster(address)
		}
		return nil
	}
	if proof.RunID == "" {
		return nil
	}
	info := redis.NewCmd(ctx, "info", "server")
	err := c.roundTrip(ctx, info)
	if connect.IsOutage(info.Err()) {
		// Only a server that hides its run ID is exempt from the check.
		return info.Err()
	}
	if runID := wire.ReadRunID(info.Val()); runID != "" && runID != proof.RunID {
		return fmt.Errorf("%s is not the server that the sentinels know at this address", address)
	}
	return err
}

func (d *directory) recognizeVoter(ctx context.Context, c *connection) error {
	if c.greeting.HasMode && !c.greeting.IsStandalone {
		return wire.Misconfigured("a quorum needs independent servers; for a cluster or sentinels, call Open")
	}
	info := redis.NewCmd(ctx, "info", "server")
	if err := c.roundTrip(ctx, info); err != nil {
		return err
	}
	if err := info.Err(); err != nil {
		return fmt.Errorf("a quorum needs the command INFO: %w", err)
	}
	c.runID = wire.ReadRunID(info.Val())
	if c.runID == "" {
		return wire.Misconfigured("it hides its run ID, so it could vote twice; connect to the server without a proxy")
	}
	return nil
}
