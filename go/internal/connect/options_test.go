package connect_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure"
	"example.com/tenure/internal/connect"
)

// passed are the options that go-redis gets for each link.
var passed = []string{
	"ClientName", "DB", "Dialer", "OnConnect", "Username", "Password", "AuthEmptyPassword", "CredentialsProvider",
	"CredentialsProviderContext", "StreamingCredentialsProvider", "TLSConfig", "ReadBufferSize", "WriteBufferSize",
	"ConnMaxIdleTime", "ConnMaxLifetime", "ConnMaxLifetimeJitter", "OTelRecorder",
}

// handled are the options that tenure itself obeys or refuses.
var handled = []string{
	"Addr", "Addrs", "Network", "IsClusterMode", "MasterName", "SentinelUsername", "SentinelPassword",
	"SentinelAuthEmptyPassword", "NewClient", "ClusterSlots",
}

// The tests also run with the newest go-redis. Classify a new option there, and in the documentation of Open.
func TestEachOptionOfGoRedisIsClassified(t *testing.T) {
	kinds := []reflect.Type{reflect.TypeFor[redis.Options](), reflect.TypeFor[options](), reflect.TypeFor[redis.ClusterOptions]()}
	all := slices.Concat(passed, handled, connect.Ignored)
	for _, kind := range kinds {
		for _, field := range reflect.VisibleFields(kind) {
			if field.IsExported() && !slices.Contains(all, field.Name) {
				t.Errorf("%s.%s is not classified", kind.Name(), field.Name)
			}
			if !slices.Contains(passed, field.Name) {
				continue
			}
			for _, onTheWay := range kinds[:2] {
				if twin, _ := onTheWay.FieldByName(field.Name); twin.Type != field.Type {
					t.Errorf("%s.%s is lost, since %s lacks it", kind.Name(), field.Name, onTheWay.Name())
				}
			}
		}
	}
	slices.Sort(all)
	if len(slices.Compact(slices.Clone(all))) != len(all) {
		t.Error("an option is in two classes")
	}
}

func holds(t *testing.T, client *tenure.Client, err error) {
	t.Helper()
	ok(t, err)
	t.Cleanup(func() { client.Close() })
	_, err = client.Lock(t.Name(), tenure.Options{}).Acquire(deadline(t))
	ok(t, err)
}

func TestAURLMayHaveTheParametersOfGoRedis(t *testing.T) {
	s := start(t, "user app on >"+password+" ~* &* +@all -client")
	for name, url := range map[string]string{
		"tcp":  "redis://app:" + password + "@" + s.address,
		"unix": "unix://app:" + password + "@" + s.socket,
	} {
		t.Run(name, func(t *testing.T) {
			client, err := tenure.OpenURL(url + "?db=3&client_name=" + name + "&batch=no&protocol=3&pool_size=1&" +
				"max_retries=9&dial_timeout=1ns&read_timeout=1ns&min_idle_conns=5&conn_max_lifetime=1h")
			holds(t, client, err)
			isOurs := func(line string) bool {
				return strings.Contains(line, "name="+name) && strings.Contains(line, " db=3 ")
			}
			if list := s.do(t, "client", "list"); !slices.ContainsFunc(strings.Split(list, "\n"), isOurs) {
				t.Errorf("the name or the database is lost: %s", list)
			}
		})
	}
	t.Run("skip_verify", func(t *testing.T) {
		secure := startTLS(t, newIdentity(t, time.Now().Add(time.Hour)), "no")
		client, err := tenure.OpenURL("rediss://" + secure.address + "?skip_verify=true")
		holds(t, client, err)
	})
	for _, query := range []string{"db=" + password, "db=-1", "skip_verify=true", "addr=" + s.address, "client_name=a+b", "batch=yes"} {
		_, err := tenure.OpenURL("redis://" + s.address + "?" + query)
		if !errors.Is(err, tenure.ErrInvalid) || strings.Contains(err.Error(), password) {
			t.Errorf("%s: got %v, want ErrInvalid without the password", query, err)
		}
	}
}

func TestOpenLikeObeysNetwork(t *testing.T) {
	s := start(t)
	t.Chdir(strings.TrimSuffix(s.socket, "socket"))
	model := redis.NewClient(&redis.Options{Network: "unix", Addr: "socket"})
	defer model.Close()
	client, err := tenure.OpenLike(model)
	holds(t, client, err)
}

func TestOpenLikeGivesEachNodeTheOptionsOfNewClient(t *testing.T) {
	s := startCluster(t, "requirepass "+password)
	model := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{s.address},
		NewClient: func(node *redis.Options) *redis.Client {
			node.Password = password
			return redis.NewClient(node)
		},
	})
	defer model.Close()
	client, err := tenure.OpenLike(model)
	holds(t, client, err)
}

func TestOpenLikeNamesTheCertificateOfItsModel(t *testing.T) {
	secure := startTLS(t, newIdentity(t, time.Now().Add(time.Hour)), "no")
	model := redis.NewClient(&redis.Options{Addr: secure.address, TLSConfig: &tls.Config{}})
	defer model.Close()
	client, err := tenure.OpenLike(model)
	ok(t, err)
	defer client.Close()
	refuses(t, use(deadline(t), client, "k"), "RootCAs")
}

type counter struct{ dials, commands, pipelines atomic.Int64 }

func (c *counter) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		c.dials.Add(1)
		return next(ctx, network, address)
	}
}

func (c *counter) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		c.commands.Add(1)
		return next(ctx, command)
	}
}

func (c *counter) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		c.pipelines.Add(1)
		return next(ctx, commands)
	}
}

// redisotel.InstrumentMetrics keeps each client that it is given.
func TestHooksAreAddedOnceAndServeEachConnection(t *testing.T) {
	s := start(t)
	var hook counter
	var added atomic.Int64
	client, _ := open(t, at(s, options{DB: 1}), tenure.WithHooks(func(server *redis.Client) {
		added.Add(1)
		server.AddHook(&hook)
	}))
	const rounds = 3
	for range rounds {
		ok(t, use(deadline(t), client, "k"))
		s.do(t, "client", "kill", "user", "default")
	}
	if added.Load() != 1 || min(hook.dials.Load(), hook.commands.Load(), hook.pipelines.Load()) < rounds {
		t.Errorf("added %d times, for %d dials, %d commands and %d pipelines",
			added.Load(), hook.dials.Load(), hook.commands.Load(), hook.pipelines.Load())
	}
}
