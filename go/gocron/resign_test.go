package gocron

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"testing"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

func TestARepeatedResignFailsUntilTheLockIsFree(t *testing.T) {
	ctx := t.Context()
	key := rand.Text()
	admin := redis.NewClient(&redis.Options{Addr: serverAddress})
	defer admin.Close()
	ok(t, admin.Do(ctx, "acl", "setuser", key, "on", ">secret", "~*", "&*", "+@all").Err())
	login := redis.UniversalOptions{Addrs: []string{serverAddress}, Username: key, Password: "secret"}
	client, err := tenure.Open(login, tenure.WithLogger(slog.New(slog.DiscardHandler)))
	ok(t, err)
	defer client.Close()
	leader := NewElector(client.Lock(key, tenure.Options{TTL: time.Hour}))
	ok(t, leader.IsLeader(ctx))

	ok(t, admin.Do(ctx, "acl", "setuser", key, "-@scripting").Err())
	for range 2 {
		if err := leader.Resign(ctx); !errors.Is(err, tenure.ErrUnavailable) {
			t.Fatalf("the leader got %v", err)
		}
	}

	ok(t, admin.Do(ctx, "acl", "setuser", key, "+@all").Err())
	for errors.Is(leader.Resign(ctx), tenure.ErrUnavailable) {
		// Each call waits for the repeated release.
	}
	if admin.Exists(ctx, key).Val() != 0 {
		t.Fatal("the key remains")
	}
}
