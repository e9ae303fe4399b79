// The behaviour that the release 74934f87 introduced in Go, and that its users rely on.
// `cargo xtask compat` runs it against today's modules; do not edit.

package frozen

import (
	"crypto/rand"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

func TestDataIsReadAndWrittenOnlyUnderTheLease(t *testing.T) {
	ctx := t.Context()
	key := newKey()
	client := open(t, os.Getenv("TENURE_TEST_URL"))
	guard, err := client.Lock(key+":lock", tenure.Options{}).Acquire(ctx)
	expect(t, err, nil)
	data := guard.Data()
	sell := func(p redis.Pipeliner) { p.HIncrBy(ctx, key, "sold", 1) }
	expect(t, data.Read(ctx, "HGET", key, "sold").Err(), redis.Nil)
	expect(t, data.Read(ctx, "DEL", key).Err(), tenure.ErrInvalid)
	expect(t, data.Commit(ctx, sell), nil)

	expect(t, connect(t, os.Getenv("TENURE_TEST_URL")).Del(ctx, key+":lock").Err(), nil)
	expect(t, data.Commit(ctx, sell), tenure.ErrRefused)
	expect(t, data.Read(ctx, "HGETALL", key).Err(), tenure.ErrRefused)

	set, err := client.LockAll([]string{key + ":a", key + ":b"}, tenure.Options{}).Acquire(ctx)
	expect(t, err, nil)
	expect(t, set.Data().Commit(ctx, sell), nil)
	fields, err := set.Data().Read(ctx, "HGETALL", key).StringSlice()
	expect(t, err, nil)
	if !slices.Equal(fields, []string{"sold", "2"}) {
		t.Fatalf("got %q, want two sales", fields)
	}
	expect(t, set.Release(ctx), nil)
}

func TestAListOfURLsAndOneOfClientsAreTheSameQuorum(t *testing.T) {
	ctx := t.Context()
	urls := os.Getenv("TENURE_TEST_QUORUM_URL")
	var models []*redis.Client
	for _, url := range strings.Split(urls, ",") {
		models = append(models, connect(t, url))
	}
	copied, err := tenure.OpenQuorum(models)
	expect(t, err, nil)
	defer copied.Close()
	listed := open(t, strings.ReplaceAll(urls, ",", "?durable=yes,"))

	key := newKey()
	options := tenure.Options{TTL: 20 * time.Second, MaxTTL: 30 * time.Second}
	first, err := listed.Lock(key, options).Acquire(ctx)
	expect(t, err, nil)
	_, err = copied.Lock(key, options).TryAcquire(ctx)
	expect(t, err, tenure.ErrBusy)
	expect(t, first.Release(ctx), nil)

	second, err := copied.Lock(key, options).Acquire(ctx)
	expect(t, err, nil)
	if second.FencingToken() <= first.FencingToken() {
		t.Fatalf("the fencing token %d follows %d", second.FencingToken(), first.FencingToken())
	}
	expect(t, second.Release(ctx), nil)
}

func TestOneModelGivesAnOrdinaryClient(t *testing.T) {
	client, err := tenure.OpenQuorum([]*redis.Client{connect(t, os.Getenv("TENURE_TEST_URL"))})
	expect(t, err, nil)
	defer client.Close()
	_, err = client.Lock(newKey(), tenure.Options{}).Inspect(t.Context())
	expect(t, err, nil)
}

func newKey() string { return "74934f87:" + rand.Text() }

func open(t *testing.T, url string) *tenure.Client {
	client, err := tenure.OpenURL(url)
	expect(t, err, nil)
	t.Cleanup(func() { client.Close() })
	return client
}

func connect(t *testing.T, url string) *redis.Client {
	options, err := redis.ParseURL(url)
	expect(t, err, nil)
	client := redis.NewClient(options)
	t.Cleanup(func() { client.Close() })
	return client
}

func expect(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}
