package tenure

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
)

func TestReadAllIsOneRequestWithTheRepliesOfSingleReads(t *testing.T) {
	everywhere(t, func(w *world) {
		s := w.seller()
		missing := []any{"GET", s.stock + ":none"}
		fields := []any{"HMGET", s.stock + ":none", "a", "b"}
		mixed := [][]any{missing, {"GET", s.stock}, fields, {"TYPE", s.stock}, {"EXISTS", s.stock}, missing}
		for _, reads := range [][][]any{{missing}, {fields}, {missing, missing}, mixed} {
			before := s.count(wire.GuardedScript)
			replies, err := s.guard.Data().ReadAll(w.Context(), reads...)
			w.ok(err)
			w.check(len(replies) == len(reads), "%v gave %v", reads, replies)
			w.check(s.count(wire.GuardedScript) == before+1, "%v took several requests", reads)
			for i, reply := range replies {
				wanted := redis.NewCmd(w.Context(), reads[i]...)
				err := w.admin.Process(w.Context(), wanted)
				w.check(reply.Err() == err && reflect.DeepEqual(reply.Val(), wanted.Val()), "got %v, want %v", reply, wanted)
			}
		}
	})
}

func TestReadAllFailsAsAWhole(t *testing.T) {
	onOneServer(t, func(w *world) {
		s := w.seller()
		get := []any{"GET", s.stock}
		failure := func(reads ...[]any) error {
			replies, err := s.guard.Data().ReadAll(w.Context(), reads...)
			w.check(replies == nil, "there are replies beside %v", err)
			return err
		}
		for errorText, reads := range map[string][][]any{
			"the read is empty":           nil,
			"the limit is 10000":          slices.Repeat([][]any{get}, 10_001),
			"32 MiB":                      {get, {"HGET", s.stock, strings.Repeat("x", wire.MaxDataSize)}},
			"command 2 must begin":        {get, nil},
			"command 2 (DECR) is not":     {get, {"DECR", s.stock}},
			"command 2 (LLEN) has failed": {get, {"LLEN", s.stock}},
		} {
			err := failure(reads...)
			w.fails(err, ErrInvalid)
			w.mentions(err, errorText)
		}
		w.pretend(answering("evalsha "+wire.GuardedScript.Hash, []any{"one"}))
		w.fails(failure(get, get), ErrUnavailable)
		w.pretend(nil)
		w.expire(w.key)
		w.fails(failure(get, get), ErrLost, ErrRefused)
	})
}
