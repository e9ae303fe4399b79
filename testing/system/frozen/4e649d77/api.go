// Package frozen uses each public name that the release 4e649d77 introduced in Go.
// `cargo xtask go` compiles it against today's modules; do not edit.
package frozen

import (
	"context"
	"log/slog"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

// is compiles only if its argument is assignable to T. For a function or a pointer, that requires
// the same signature or element type.
func is[T any](T) {}

func _(client *tenure.Client, options tenure.Options) {
	is[func(string, ...tenure.ClientOption) (*tenure.Client, error)](tenure.OpenURL)
	is[func(func(*redis.Client)) tenure.ClientOption](tenure.WithHooks)
	is[func(int) tenure.ClientOption](tenure.WithReplicas)
	is[func() tenure.ClientOption](tenure.WithoutBatches)
	is[func([]string, tenure.Options) *tenure.LockSet](client.LockAll)
	is[*bool](&options.ConfirmHandOver)
}

func _(lock *tenure.Lock) {
	type work = func(context.Context, *tenure.Guard) error
	is[func() *slog.Logger](lock.Logger)
	is[func(int, int) *tenure.Lock](lock.Permits)
	is[func() *tenure.Lock](lock.Reader)
	is[func(context.Context, string) (*tenure.Guard, error)](lock.Resume)
	is[func(context.Context, time.Duration, work) error](lock.RunWithin)
	is[func(context.Context, work) error](lock.TryRun)
}

func _(guard *tenure.Guard) {
	is[func(context.Context) (string, error)](guard.Detach)
	is[func() []int](guard.Slots)
}

func _(set *tenure.LockSet) {
	type work = func(context.Context, *tenure.SetGuard) error
	is[func(...*tenure.Lock) *tenure.LockSet](tenure.SetOf)
	is[func(context.Context) (*tenure.SetGuard, error)](set.Acquire)
	is[func(context.Context, work) error](set.Run)
	is[func(context.Context, time.Duration, work) error](set.RunWithin)
	is[func(context.Context) (*tenure.SetGuard, error)](set.TryAcquire)
	is[func(context.Context, work) error](set.TryRun)
}

func _(guard *tenure.SetGuard) {
	is[func() context.Context](guard.Context)
	is[func() error](guard.Err)
	is[func(context.Context, time.Duration) error](guard.Extend)
	is[func(string) *tenure.Guard](guard.Guard)
	is[func(context.Context) error](guard.Release)
}
