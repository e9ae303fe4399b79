package tenure

import (
	"fmt"
	"slices"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/connect"
	"example.com/tenure/internal/quorum"
	"example.com/tenure/internal/transport"
)

// OpenQuorum creates a client for a quorum (Redlock): a lock needs a majority of these independent servers. It copies
// each model as [OpenLike] does, so pass the go-redis clients of your redsync pools. One model gives an ordinary client.
//
// A server that is new or has restarted votes only after [Options].MaxTTL. Waiters of different clients poll, and have no
// order. Readers, permits, guarded Redis data, Detach, Resume and Inspect return [ErrInvalid].
//
// A client that keeps a lock busy leaves it free for 250 ms now and then, so that rivals can get it. If simultaneous
// attempts keep splitting the vote, the error is [ErrUnavailable].
//
// OpenQuorum returns [ErrInvalid] if one of several models is no client of a single server, or with [WithReplicas].
func OpenQuorum[Model redis.UniversalClient](models []Model, more ...ClientOption) (*Client, error) {
	if len(models) == 0 || slices.ContainsFunc(models, func(model Model) bool { return isNil(model) }) {
		return nil, fmt.Errorf("tenure: %w: a go-redis client is missing; pass one for each server", ErrInvalid)
	}
	if len(models) == 1 {
		return OpenLike(models[0], more...)
	}
	var endpoints []endpoint
	for i, model := range models {
		single, isSingle := any(model).(*redis.Client)
		if !isSingle || isFailoverClient(single) {
			return nil, fmt.Errorf("tenure: %w: model %d is no *redis.Client of one server; a quorum needs independent "+
				"servers, so for a cluster or sentinels, call Open", ErrInvalid, i+1)
		}
		endpoints = append(endpoints, endpointOf(single.Options()))
	}
	return openVoters(endpoints, more)
}

func openVoters(endpoints []endpoint, more []ClientOption) (c *Client, err error) {
	var configs []quorum.ServerConfig
	for _, server := range endpoints {
		// All but the connections' settings are the same for each server, so the last client serves.
		c, err = configure(server.options, slices.Concat(server.own, more))
		if err != nil {
			return nil, err
		}
		if c.replicas > 0 {
			return nil, fmt.Errorf("tenure: %w: the servers of a quorum wait for no replicas; remove that setting", ErrInvalid)
		}
		address := server.options.Addrs[0]
		if slices.ContainsFunc(configs, func(other quorum.ServerConfig) bool { return other.Addrs[0] == address }) {
			return nil, fmt.Errorf("tenure: %w: %s is listed twice; a quorum needs independent servers", ErrInvalid, address)
		}
		config := transport.Config{
			Addrs:          server.options.Addrs,
			Connector:      connect.NewConnector(c.links(transport.MaxBacklog)),
			Logger:         c.logger,
			AvoidsBatches:  true,
			MaxConnections: c.maxConnections,
		}
		configs = append(configs, quorum.ServerConfig{Config: config, Database: server.options.DB, IsDurable: server.isDurable})
	}
	c.start(quorum.New(configs))
	return c, nil
}
