// Package frozen uses each public name that the release 53792404 introduced in Go. The module for gocron has no new one.
// `cargo xtask compat` compiles it against today's modules; do not edit.
package frozen

import (
	"context"
	"fmt"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

// is compiles only if its argument is assignable to T. For a function or a pointer, that requires
// the same signature or element type.
func is[T any](T) {}

type work = func(context.Context, *tenure.JobRun) error

// These stay constants.
const (
	_ tenure.JobOutcome = tenure.JobRan
	_ tenure.JobOutcome = tenure.JobDone
	_ tenure.JobOutcome = tenure.JobRunning
	_ tenure.JobOutcome = tenure.JobFailed
)

func _(lock *tenure.Lock, outcome tenure.JobOutcome) {
	is[func(context.Context, tenure.Period, time.Duration, work) (tenure.JobOutcome, error)](lock.Once)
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
