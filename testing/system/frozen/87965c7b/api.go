// Package frozen uses each public name that the release 87965c7b introduced in Go.
// `cargo xtask compat` compiles it against today's modules; do not edit.
package frozen

import (
	"context"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

type work = func(context.Context, *tenure.Guard, int, []tenure.Order[float64]) (map[string]bool, error)

var (
	_ func(tenure.Data, context.Context, ...[]any) ([]*redis.Cmd, error) = tenure.Data.ReadAll

	_ func(*tenure.Batcher[int, float64, bool], context.Context, int, string, float64) (bool, error) = (*tenure.Batcher[int, float64, bool]).Submit

	_ error = &tenure.BatchError{}
)

func _(batcher *tenure.Batcher[int, float64, bool]) (*func(int) *tenure.Lock, *work, *time.Duration, *int) {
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
