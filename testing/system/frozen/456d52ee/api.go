// Package frozen uses each public name that the release 456d52ee introduced in Go.
// `cargo xtask go` compiles it against today's modules; do not edit.
package frozen

import (
	"context"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

// is compiles only if its argument is assignable to T. For a function or a pointer, that requires
// the same signature or element type.
func is[T any](T) {}

// These stay constants.
const (
	_ string         = tenure.FenceTable
	_ tenure.Dialect = tenure.PostgreSQL
	_ tenure.Dialect = tenure.MySQL
	_ tenure.Dialect = tenure.SQLite
)

func _(client *tenure.Client, options tenure.Options) {
	is[func(*tenure.Metrics) tenure.ClientOption](tenure.WithMetrics)
	is[func(context.Context) error](client.Ping)
	is[*string](&options.Class)
	is[*bool](&options.OtherLibraries)
	is[*error](&tenure.ErrRefused)
}

func _(lock *tenure.Lock, set *tenure.LockSet) {
	is[func(context.Context) (tenure.Inspection, error)](lock.Inspect)
	is[func(error) (error, error)](lock.SplitError)
	is[func(error) (error, error)](set.SplitError)
}

// guarded is what the guards of a lock and of a set have gained.
type guarded interface {
	Commit(context.Context, redis.UniversalClient, func(redis.Pipeliner)) error
	Fence(context.Context, any, tenure.Dialect) error
	Read(context.Context, redis.UniversalClient, ...any) *redis.Cmd
}

func _(guard *tenure.Guard, ofSet *tenure.SetGuard) {
	is[guarded](guard)
	is[guarded](ofSet)
}

func _(state tenure.Inspection, holder tenure.PermitHolder, waiter tenure.Waiter) {
	is[*string](&state.Fault)
	is[*time.Duration](&state.HeldFor)
	is[*string](&state.Holder)
	is[*bool](&state.IsForeign)
	is[*bool](&state.IsHeld)
	is[*int64](&state.LastFencingToken)
	is[*[]tenure.PermitHolder](&state.PermitHolders)
	is[*int](&state.PermitsInUse)
	is[*time.Duration](&state.TTLLeft)
	is[*[]tenure.Waiter](&state.Waiters)
	is[*int](&state.Waiting)

	is[*string](&holder.Holder)
	is[*int](&holder.Permits)
	is[*time.Duration](&holder.TTLLeft)

	is[*string](&waiter.Holder)
	is[*time.Duration](&waiter.WaitingFor)
}

func _(metrics *tenure.Metrics, metric tenure.Metric, series tenure.Series) {
	is[func() []tenure.Metric](metrics.Snapshot)

	is[*[]float64](&metric.Bounds)
	is[*string](&metric.Help)
	is[*string](&metric.Name)
	is[*[]tenure.Series](&metric.Series)

	is[*[]uint64](&series.Buckets)
	is[*uint64](&series.Count)
	is[*map[string]string](&series.Labels)
	is[*float64](&series.Sum)
}
