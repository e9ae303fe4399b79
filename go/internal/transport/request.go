package tenure

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
)

// request is one call of a script. It goes through the directory to a node, waits in a lane there,
// and leaves in a pipeline.
type request struct {
	script script
	// args lacks the request number. Without a script, it is a whole command.
	keys, args []string
	lane       laneKind
	limit      time.Duration
	// proveAt is the argument that makes the script check the user's permissions, or zero.
	proveAt int
	// node, if set, is the only one that may answer.
	node *node

	ctx  context.Context
	done func(reply, error)

	// Only the pipeline that has the request uses these.
	hasFailed, isAsking bool
	redirections        int

	// The rest no longer changes once the request is settled.
	mu        sync.Mutex
	timer     *time.Timer
	isSettled bool
	// carrier is the connection on which an answer is due.
	carrier *connection
	// sends counts the copies that were written.
	sends int
	// wasResent says that a copy got no answer. That copy may have run, or may still arrive.
	wasResent bool
}

// run returns the answer to a request. An attempt also ends with its context and with Close.
func (c *Client) run(ctx context.Context, r *request) (answer reply, err error) {
	done := make(chan struct{})
	c.submit(ctx, r, func(fields reply, failure error) {
		answer, err = fields, failure
		close(done)
	})
	if r.lane == attempts {
		select {
		case <-done:
		case <-ctx.Done():
		case <-c.closing.Done():
		}
		r.settle(nil, errLeft)
	}
	<-done
	return answer, err
}

// submit calls done once, within the request's limit and from another goroutine. done must not block.
func (c *Client) submit(ctx context.Context, r *request, done func(reply, error)) {
	r.ctx = ctx
	r.done = done
	r.mu.Lock()
	r.timer = time.AfterFunc(r.limit, r.expire)
	r.mu.Unlock()
	c.directory.route(r, false)
}

func (r *request) expire() {
	r.mu.Lock()
	carrier := r.carrier
	r.mu.Unlock()
	// The pipeline may wait longer for other requests, and the next try must not meet the same silence.
	if carrier != nil {
		carrier.node.distrust(carrier)
	}
	r.settle(nil, context.DeadlineExceeded)
}

// board reports whether the request is still wanted, and then counts it as sent.
func (r *request) board(carrier *connection) bool {
	if r.lane == attempts && r.ctx.Err() != nil {
		r.settle(nil, errLeft)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isSettled {
		return false
	}
	r.carrier = carrier
	r.sends++
	return true
}

// land records what became of the copy that has boarded.
func (r *request) land(wasWritten bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isSettled {
		return
	}
	r.carrier = nil
	if !wasWritten {
		r.sends--
	} else if err != nil && !wasAnswered(err) {
		r.wasResent = true
	}
}

func (r *request) isOver() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.isSettled
}

// settle gives the caller the first result, and ignores later ones.
func (r *request) settle(answer reply, err error) {
	r.mu.Lock()
	wasSettled := r.isSettled
	r.isSettled = true
	r.mu.Unlock()
	if wasSettled {
		return
	}
	r.timer.Stop()
	if err != nil {
		r.done(nil, r.explain(err))
		return
	}
	if r.lane == releases && r.wasResent && slices.Contains([]string{"free", "already", "held"}, answer.text(0)) {
		// The first copy may have released the lock, so this answer shows no loss.
		answer = append(reply{"released"}, answer[1:]...)
	}
	r.done(answer, nil)
}

// explain turns an error of go-redis into one for the caller.
func (r *request) explain(err error) error {
	err = withoutArguments(err)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || errors.Is(err, os.ErrDeadlineExceeded) {
		// Callers must not take the end of the request's context for that of their own.
		err = fmt.Errorf("no answer within %v", r.limit)
	}
	if r.sends == 0 {
		return fmt.Errorf("%w: %w", errNotSent, err)
	}
	if r.wasResent && wasAnswered(err) {
		// This must not pass for a refusal, since the first copy may still arrive.
		return fmt.Errorf("no answer, and then: %v", err)
	}
	return err
}
