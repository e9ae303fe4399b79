package testserver

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// Group has the servers that all tests of a package share. It is for TestMain, so its methods end the
// process if a server does not start. The zero value is an empty group.
type Group struct {
	servers []*Server
}

// MasterName is the name by which the sentinels know their primary.
const MasterName = "main"

// Stop stops all servers.
func (g *Group) Stop() {
	for _, server := range g.servers {
		server.Stop()
	}
}

// Start adds one server. It takes the same lines as the function [Start].
func (g *Group) Start(lines ...string) *Server {
	server, err := Start(lines...)
	exitOn(err)
	g.servers = append(g.servers, server)
	return server
}

// StartCluster adds a cluster of three primaries, and returns their addresses.
func (g *Group) StartCluster() (addresses []string) {
	var nodes []*Server
	for _, slots := range [][2]int{{0, 5460}, {5461, 10922}, {10923, 16383}} {
		node := g.Start("cluster-enabled yes", "cluster-port $BUS_PORT")
		node.awaitReply("OK", "cluster", "addslotsrange", slots[0], slots[1])
		// Distinct epochs leave the nodes no collision to resolve while the tests run.
		node.awaitReply("OK", "cluster", "set-config-epoch", len(nodes)+1)
		for _, other := range nodes {
			node.awaitReply("OK", "cluster", "meet", host, other.port, other.busPort)
		}
		nodes = append(nodes, node)
	}
	for _, node := range nodes {
		node.awaitReply("cluster_state:ok", "cluster", "info")
		addresses = append(addresses, node.Address)
	}
	return addresses
}

// StartSentinels adds a primary and three sentinels, and returns the sentinels' addresses. The primary has no replica:
// a real one acknowledges in real time, so what a client on virtual time counts would depend on the tests before it.
func (g *Group) StartSentinels() (addresses []string) {
	target := host + " " + g.Start().port
	var sentinels []*Server
	for range 3 {
		sentinels = append(sentinels, g.Start("sentinel monitor "+MasterName+" "+target+" 2"))
	}
	for _, sentinel := range sentinels {
		sentinel.awaitReply("num-other-sentinels 2", "sentinel", "master", MasterName)
		addresses = append(addresses, sentinel.Address)
	}
	return addresses
}

// awaitReply repeats a command until its reply contains the text.
func (s *Server) awaitReply(text string, command ...any) {
	// RESP2 keeps the order of a map's fields.
	client := redis.NewClient(&redis.Options{Addr: s.Address, Protocol: 2, ReadTimeout: timeout})
	defer client.Close()
	deadline := time.Now().Add(timeout)
	for {
		reply := client.Do(context.Background(), command...)
		if strings.Contains(fmt.Sprint(reply.Val()), text) {
			return
		}
		if time.Now().After(deadline) {
			exitOn(fmt.Errorf("the server at %s has not replied with %q within %v: %v", s.Address, text, timeout, reply))
		}
		time.Sleep(pollInterval)
	}
}
