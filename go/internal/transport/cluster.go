package transport

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
)

func askNode(ctx context.Context, link link, address string) (*view, error) {
	ranges, err := link.server.Do(ctx, "cluster", "slots").Slice()
	if redis.HasErrorPrefix(err, "This instance has cluster support disabled") {
		return nil, wire.Misconfigured(address + " has cluster support disabled; leave out IsClusterMode")
	}
	if err != nil {
		return nil, err
	}
	v := &view{}
	for _, slots := range ranges {
		// The first slot, the last slot, the primary, and its replicas.
		parts, _ := slots.([]any)
		for i := 2; i < len(parts); i++ {
			node := wire.Flatten(parts[i])
			host := node.Text(0)
			if at := slices.Index(node, "ip"); host == "?" && at > 0 {
				host = node.Text(at + 1)
			}
			peer := nodeAddress(host, node.Text(1), address)
			v.peers = append(v.peers, peer)
			if id := node.Text(2); id != "" {
				v.ids = append(v.ids, id)
			}
			if i == 2 {
				bounds := wire.Flatten(parts[:2])
				v.shards = append(v.shards, shard{first: int(bounds.Number(0)), last: int(bounds.Number(1)), primary: peer})
			}
		}
	}
	if len(v.shards) == 0 {
		return nil, errors.New("the cluster has no slots yet")
	}
	slices.SortFunc(v.shards, func(a, b shard) int { return a.first - b.first })
	return v, nil
}

// nodeAddress completes an address with that of the node that has named it.
func nodeAddress(host, port, origin string) string {
	originHost, originPort, _ := net.SplitHostPort(origin)
	// A cluster in a container may know itself only by loopback.
	isElsewhere := net.ParseIP(host).IsLoopback() && !net.ParseIP(originHost).IsLoopback() && originHost != "localhost"
	if host == "" || host == "?" || isElsewhere {
		host = originHost
	}
	if port == "0" {
		port = originPort
	}
	return net.JoinHostPort(host, port)
}

// redirection returns the target of MOVED or ASK, and nothing for other errors.
func redirection(err error, origin string) (target string, isAsking bool) {
	words := wire.Fields(strings.Fields(err.Error()))
	colon := strings.LastIndex(words.Text(2), ":")
	if colon < 0 || words[0] != "MOVED" && words[0] != "ASK" {
		return "", false
	}
	return nodeAddress(strings.Trim(words[2][:colon], "[]"), words[2][colon+1:], origin), words[0] == "ASK"
}
