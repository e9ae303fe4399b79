// Package frozen uses each public name that the release 74934f87 introduced in Go.
// `cargo xtask compat` compiles it against today's modules; do not edit.
package frozen

import (
	"context"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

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
