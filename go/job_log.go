package tenure

import (
	"context"
	"log/slog"
	"sync/atomic"
)

// jobLog logs for one call of [Lock.Once] or [Lock.RunScheduled], in the background and in order. A log handler may
// block, and must then neither stop a loop, nor keep a lock from the other instances before the work has begun.
type jobLog struct {
	lock *Lock
	// written is closed when the handler has returned from the latest line. It is nil before the first.
	written chan struct{}
	// pending counts the lines from which the handler has not returned.
	pending atomic.Int64
}

// write logs a message with the lock's key and further fields. It drops the line if too many wait for the handler.
func (l *jobLog) write(ctx context.Context, level slog.Level, message string, fields ...any) {
	if !l.lock.client.logger.Enabled(ctx, level) || l.pending.Load() >= maxPendingLines {
		return
	}
	l.pending.Add(1)
	previous := l.written
	written := make(chan struct{})
	l.written = written
	go func() {
		defer close(written)
		defer l.pending.Add(-1)
		if previous != nil {
			<-previous
		}
		l.lock.log(ctx, level, message, fields...)
	}()
}

// flush waits for the handler, since the process may exit as soon as the call has returned.
func (l *jobLog) flush() {
	if l.written != nil {
		<-l.written
	}
}

// maxPendingLines limits what a blocked log handler costs to a few megabytes. That is an outage of over two hours.
const maxPendingLines = 1000
