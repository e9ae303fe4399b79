package tenure

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

// OpenURL is [Open] for one primary at redis://USER:PASSWORD@HOST:PORT/DATABASE, at rediss:// for TLS,
// or at unix:///PATH. Only the host is required. The parameters replicas=N and batch=no stand for
// [WithReplicas] and [WithoutBatches]. Those of [redis.ParseURL] count as options do in [OpenLike].
//
// Several URLs with commas between them are a quorum, as in [OpenQuorum]. Each has its own login and parameters.
// With durable=yes, a server that keeps its keys over a restart votes again at once.
//
// It returns [ErrInvalid] for any other scheme or parameter. No error quotes the URL.
func OpenURL(address string, more ...ClientOption) (*Client, error) {
	urls := splitURLs(address)
	var endpoints []endpoint
	for i, text := range urls {
		server, err := parseURL(text)
		if err != nil && len(urls) > 1 {
			return nil, fmt.Errorf("%w (in address %d)", err, i+1)
		}
		if err != nil {
			return nil, err
		}
		endpoints = append(endpoints, server)
	}
	if len(endpoints) == 1 {
		return endpoints[0].open(more)
	}
	return openVoters(endpoints, more)
}

// splitURLs splits only before a scheme, since a password may have a comma.
func splitURLs(text string) (urls []string) {
	start := 0
	for _, match := range gapBeforeScheme.FindAllStringSubmatchIndex(text, -1) {
		urls = append(urls, text[start:match[0]])
		start = match[2]
	}
	if start == 0 {
		return []string{text}
	}
	urls = append(urls, strings.TrimRight(text[start:], ", \t\r\n"))
	return slices.DeleteFunc(urls, func(text string) bool { return text == "" })
}

var gapBeforeScheme = regexp.MustCompile(`[,\s]+([A-Za-z0-9+.-]+://)`)

func parseURL(address string) (endpoint, error) {
	malformed := fmt.Errorf("tenure: %w: the URL must be redis://USER:PASSWORD@HOST:PORT/DATABASE, rediss:// or "+
		"unix:///PATH, with the password percent-encoded; for a quorum, repeat the scheme for each server; "+
		"for a cluster or sentinels, call Open", ErrInvalid)
	parsed, err := url.Parse(address)
	if err != nil || strings.Contains(parsed.Host, ",") || parsed.Fragment != "" {
		return endpoint{}, malformed
	}
	// go-redis would connect to localhost for a missing host, and drop the host before a socket's path.
	if isSocket := parsed.Scheme == "unix"; isSocket != (parsed.Hostname() == "") {
		return endpoint{}, malformed
	}
	parameters, err := url.ParseQuery(parsed.RawQuery)
	if err != nil {
		return endpoint{}, malformed
	}
	parsed.RawQuery = ""
	if _, err := redis.ParseURL(parsed.String()); err != nil {
		return endpoint{}, malformed
	}

	isDurable := takeDurable(parameters)
	options := takeOwnParameters(parameters)
	parsed.RawQuery = parameters.Encode()
	given, err := redis.ParseURL(parsed.String())
	if err != nil {
		// Ignoring one, such as a prefix of the keys, could give a lock two holders. The error of go-redis
		// may quote a part of the password.
		return endpoint{}, fmt.Errorf("tenure: %w: the URL has an unknown parameter or a bad value; it may have replicas=N, "+
			"batch=no, durable=yes, and what redis.ParseURL of go-redis %s accepts", ErrInvalid, redis.Version())
	}
	server := endpointOf(given)
	server.own = append(server.own, options...)
	server.isDurable = isDurable
	return server, nil
}

func takeDurable(parameters url.Values) bool {
	value := strings.Join(parameters["durable"], ",")
	if value == "yes" || value == "no" {
		parameters.Del("durable")
	}
	return value == "yes"
}

// takeOwnParameters removes those that go-redis does not know, if their values are valid.
func takeOwnParameters(parameters url.Values) (options []ClientOption) {
	if count, err := strconv.Atoi(strings.Join(parameters["replicas"], ",")); err == nil {
		options = append(options, WithReplicas(count))
		parameters.Del("replicas")
	}
	if slices.Equal(parameters["batch"], []string{"no"}) {
		options = append(options, WithoutBatches())
		parameters.Del("batch")
	}
	return options
}
