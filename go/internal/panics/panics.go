// Package panics contains the panics of the user's hooks and log handlers. The client calls them in goroutines of its
// own, where a panic would end the process, and where the user cannot recover from it.
package panics

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
)

// Catch turns a panic into an error that names its source, and has the stack. It must be deferred directly.
func Catch(source string, err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("%s has panicked: %v\n%s", source, cause, debug.Stack())
	}
}

// Guard returns a logger that writes to the given one, and reports a panic of its handler on standard error.
func Guard(logger *slog.Logger) *slog.Logger { return slog.New(guardedHandler{logger.Handler()}) }

type guardedHandler struct{ inner slog.Handler }

func (h guardedHandler) Enabled(ctx context.Context, level slog.Level) bool {
	defer report("its check of a level")
	return h.inner.Enabled(ctx, level)
}

func (h guardedHandler) Handle(ctx context.Context, record slog.Record) error {
	defer report(record.Message)
	return h.inner.Handle(ctx, record)
}

func (h guardedHandler) WithAttrs(attributes []slog.Attr) slog.Handler {
	return guardedHandler{h.inner.WithAttrs(attributes)}
}

func (h guardedHandler) WithGroup(name string) slog.Handler {
	return guardedHandler{h.inner.WithGroup(name)}
}

// report ends a panic of a log handler. It avoids the package log, whose output may go to that same handler.
func report(occasion string) {
	if cause := recover(); cause != nil {
		fmt.Fprintf(os.Stderr, "tenure: the log handler has panicked at %q: %v\n%s", occasion, cause, debug.Stack())
	}
}
