// Package signatures uses each public name of the last release in Go.
// `cargo xtask compat:go` compiles it against today's modules.
package signatures

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"example.com/tenure"
	tenurecron "example.com/tenure/gocron"
	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"
)

// is compiles only if its argument is assignable to T. For a function or a pointer, that requires
// the same signature or element type.
func is[T any](T) {}

func _() {
	is[*error](&tenure.ErrBusy)
	is[*error](&tenure.ErrClosed)
	is[*error](&tenure.ErrInvalid)
	is[*error](&tenure.ErrLost)
	is[*error](&tenure.ErrUnavailable)
}

func _(client *tenure.Client, option tenure.ClientOption) {
	is[func(redis.UniversalOptions, ...tenure.ClientOption) (*tenure.Client, error)](tenure.Open)
	is[func(redis.UniversalClient, ...tenure.ClientOption) (*tenure.Client, error)](tenure.OpenLike)
	is[func(*slog.Logger) tenure.ClientOption](tenure.WithLogger)
	is[func(*tenure.Client)](option)
	is[func() error](client.Close)
	is[func(string, tenure.Options) *tenure.Lock](client.Lock)
}

func _(options tenure.Options) {
	is[*time.Duration](&options.TTL)
	is[*time.Duration](&options.MinHold)
	is[*time.Duration](&options.MaxHold)
	is[*string](&options.Label)
	is[bool](options == tenure.Options{TTL: 1, MinHold: 1, MaxHold: 1, Label: "a"})
}

func _(lock *tenure.Lock) {
	is[func(context.Context) (*tenure.Guard, error)](lock.Acquire)
	is[func(context.Context) (*tenure.Guard, error)](lock.TryAcquire)
	is[func(context.Context, func(context.Context, *tenure.Guard) error) error](lock.Run)
}

func _(guard *tenure.Guard) {
	is[func() context.Context](guard.Context)
	is[func() error](guard.Err)
	is[func(context.Context, time.Duration) error](guard.Extend)
	is[func() int64](guard.FencingToken)
	is[func(context.Context) error](guard.Release)
}

func _(elector *tenurecron.Elector) {
	is[func(*tenure.Lock) *tenurecron.Elector](tenurecron.NewElector)
	is[gocron.Elector](elector)
	is[func(context.Context) error](elector.IsLeader)
	is[func(context.Context) error](elector.Resign)
	is[func() *tenure.Guard](elector.Term)
}

func _(locker *tenurecron.Locker) {
	is[func(*tenure.Client, string, tenure.Options) *tenurecron.Locker](tenurecron.NewLocker)
	is[gocron.Locker](locker)
	is[func(context.Context, string) (gocron.Lock, error)](locker.Lock)
}

func _(client *tenure.Client, options tenure.Options) {
	is[func(string, ...tenure.ClientOption) (*tenure.Client, error)](tenure.OpenURL)
	is[func(func(*redis.Client)) tenure.ClientOption](tenure.WithHooks)
	is[func() tenure.ClientOption](tenure.WithEvictionAccepted)
	is[func(int) tenure.ClientOption](tenure.WithMaxGuardedCalls)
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

// guarded is what the guards of a lock and of a set have in common.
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

func _(lock *tenure.Lock) {
	is[func() *tenure.Lock](lock.Candidate)
}

// rows has all methods that a user's own type needs.
type rows interface {
	Err() error
	Next() bool
	Scan(...any) error
}

func _(query tenure.Query, run func(string) (tenure.Rows, error), ours tenure.Rows, theirs rows) {
	is[func(string) (tenure.Rows, error)](query)
	is[tenure.Query](run)
	is[rows](ours)
	is[tenure.Rows](theirs)
}

func _(options *tenure.Options) *bool {
	return &options.ManualRenewal
}

var (
	_ func(*tenure.Guard) tenure.Data                                 = (*tenure.Guard).Data
	_ func(*tenure.SetGuard) tenure.Data                              = (*tenure.SetGuard).Data
	_ func(tenure.Data, context.Context, ...any) *redis.Cmd           = tenure.Data.Read
	_ func(tenure.Data, context.Context, func(redis.Pipeliner)) error = tenure.Data.Commit

	_ func([]*redis.Client, ...tenure.ClientOption) (*tenure.Client, error)         = tenure.OpenQuorum[*redis.Client]
	_ func([]redis.UniversalClient, ...tenure.ClientOption) (*tenure.Client, error) = tenure.OpenQuorum[redis.UniversalClient]
)

func _(options *tenure.Options) *time.Duration {
	return &options.MaxTTL
}

type batchWork = func(context.Context, *tenure.Guard, int, []tenure.Order[float64]) (map[string]bool, error)

var (
	_ func(tenure.Data, context.Context, ...[]any) ([]*redis.Cmd, error) = tenure.Data.ReadAll

	_ func(*tenure.Batcher[int, float64, bool], context.Context, int, string, float64) (bool, error) = (*tenure.Batcher[int, float64, bool]).Submit

	_ error = &tenure.BatchError{}
)

func _(batcher *tenure.Batcher[int, float64, bool]) (*func(int) *tenure.Lock, *batchWork, *time.Duration, *int) {
	return &batcher.Lock, &batcher.Work, &batcher.Wait, &batcher.MaxSize
}

// The key may have any comparable type, and the order and the result any type.
func _[K comparable, V, R any](*tenure.Batcher[K, V, R]) {}

func _(order *tenure.Order[[]byte]) (*string, *[]byte) {
	return &order.ID, &order.Value
}

func _(failure *tenure.BatchError) *error {
	return &failure.Cause
}

type jobWork = func(context.Context, *tenure.JobRun) error

// These stay constants.
const (
	_ tenure.JobOutcome = tenure.JobRan
	_ tenure.JobOutcome = tenure.JobDone
	_ tenure.JobOutcome = tenure.JobRunning
	_ tenure.JobOutcome = tenure.JobFailed
)

func _(lock *tenure.Lock, outcome tenure.JobOutcome) {
	is[func(context.Context, tenure.Period, time.Duration, jobWork) (tenure.JobOutcome, error)](lock.Once)
	is[func(context.Context, tenure.Period, time.Duration, jobWork) error](lock.RunScheduled)
	is[fmt.Stringer](outcome)
	is[*int]((*int)(&outcome))
}

func _(period tenure.Period) {
	is[*string](&period.Cron)
	is[*string](&period.Zone)
	is[*time.Duration](&period.Tolerance)
	is[*[]string](&period.Was)
	is[*time.Duration](&period.Every)
	is[*string](&period.Name)
	is[*time.Duration](&period.Keep)
	is[*int](&period.Retries)
	is[*bool](&period.Force)
}

func _(run *tenure.JobRun) {
	is[*time.Time](&run.Scheduled)
	is[*int](&run.Attempt)
	is[func() context.Context](run.Context)
	is[func() int64](run.FencingToken)
	is[func() error](run.Err)
	is[func(context.Context, time.Duration) error](run.Extend)
	is[func() tenure.Data](run.Data)
	is[func(context.Context, redis.UniversalClient, ...any) *redis.Cmd](run.Read)
	is[func(context.Context, redis.UniversalClient, func(redis.Pipeliner)) error](run.Commit)
	is[func(context.Context, any, tenure.Dialect) error](run.Fence)
}

// A user's test can make a run for its own work.
var _ = &tenure.JobRun{Scheduled: time.Time{}, Attempt: 1}

type decide[T any] = func(context.Context, []*redis.Cmd, redis.Pipeliner) (T, error)

// The value of an update may have any type.
func _[T any](lock *tenure.Lock, set *tenure.LockSet) {
	is[func(context.Context, [][]any, decide[T]) (T, error)](lock.Update[T])
	is[func(context.Context, time.Duration, [][]any, decide[T]) (T, error)](lock.UpdateWithin[T])
	is[func(context.Context, [][]any, decide[T]) (T, error)](set.Update[T])
	is[func(context.Context, time.Duration, [][]any, decide[T]) (T, error)](set.UpdateWithin[T])
}
