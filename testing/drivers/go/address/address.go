// Package address reads the addresses that the testkit gives to its servers.
package address

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"log"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

// Split returns a URL for each server of a quorum, which is a list of HOST:PORT or of URLs. Any other setup has one.
func Split(address string) []string {
	switch strings.Count(address, "://") {
	case 0:
		return strings.Split("redis://"+strings.ReplaceAll(address, ",", ",redis://"), ",")
	case 1:
		return []string{address}
	default:
		return strings.Split(address, ",")
	}
}

// Options accepts HOST:PORT, and addresses with redis://, rediss://, redis-cluster:// and
// redis-sentinel://. It knows a login, and the settings master_name, pool_size and ca.
func Options(address string) redis.UniversalOptions {
	scheme, rest, hasScheme := strings.Cut(address, "://")
	if !hasScheme {
		rest = address
	}
	hosts, query, _ := strings.Cut(rest, "?")
	settings, err := url.ParseQuery(query)
	if err != nil {
		log.Fatal(err)
	}
	options := redis.UniversalOptions{
		MasterName:    settings.Get("master_name"),
		IsClusterMode: scheme == "redis-cluster",
		PoolSize:      number(settings, "pool_size"),
	}
	if login, after, hasLogin := strings.Cut(hosts, "@"); hasLogin {
		options.Username, options.Password, _ = strings.Cut(login, ":")
		hosts = after
	}
	options.Addrs = strings.Split(hosts, ",")
	if scheme == "rediss" {
		authority, err := os.ReadFile(settings.Get("ca"))
		if err != nil {
			log.Fatal(err)
		}
		options.TLSConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		options.TLSConfig.RootCAs.AppendCertsFromPEM(authority)
	}
	return options
}

// Replicas returns the setting of that name, which go-redis's options lack, and whether the address has it.
func Replicas(address string) (count int, isSet bool) {
	_, query, _ := strings.Cut(address, "?")
	settings, err := url.ParseQuery(query)
	if err != nil {
		log.Fatal(err)
	}
	return number(settings, "replicas"), settings.Has("replicas")
}

// The setting with this name, or zero.
func number(settings url.Values, name string) int {
	value, err := strconv.Atoi(cmp.Or(settings.Get(name), "0"))
	if err != nil {
		log.Fatal(err)
	}
	return value
}
