package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"interop/address"
)

// The holder of the runs under faults. testing/system/src/holders/rust.rs describes the exported
// fields here and in a turn.
type holder struct {
	Number, Counters     int
	URL, History, Script string
	TTL                  int64
	GuardedPorts         []int `json:"guarded_ports"`

	client   *tenure.Client
	counters *redis.Client
	history  *os.File
	// Ends with the standard input.
	input context.Context
}

type turn struct {
	Key, Style  string
	Claim       json.RawMessage
	Set         []string
	MinValidity *int64 `json:"min_validity"`
	Wait        *int64
	Hold, Rest  int64
	Counts      bool
	IsAudited   bool `json:"is_audited"`
}

// Starts workers until the input ends, and then lets them finish their waits.
func runHolder(settings string) {
	input, endInput := context.WithCancel(context.Background())
	h := &holder{input: input}
	must(json.Unmarshal([]byte(settings), h))
	var err error
	if strings.HasPrefix(h.URL, "redis://") {
		h.client, err = tenure.OpenURL(h.URL, quiet)
	} else {
		h.client, err = tenure.Open(address.Options(h.URL), clientOptions(h.URL)...)
	}
	must(err)
	h.history, err = os.OpenFile(h.History, os.O_WRONLY|os.O_APPEND, 0)
	must(err)
	h.counters = redis.NewClient(&redis.Options{
		Addr: fmt.Sprint("127.0.0.1:", h.Counters), MaxRetries: -1, ReadTimeout: -1,
	})

	var running sync.WaitGroup
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<24)
	for workers := 0; lines.Scan(); {
		if lines.Text() == "warm-up" {
			h.warmUp()
			continue
		}
		var tasks []struct {
			Workers int
			Turns   []turn
		}
		must(json.Unmarshal(lines.Bytes(), &tasks))
		for _, task := range tasks {
			for range task.Workers {
				w := worker{h, workers}
				workers++
				running.Go(func() { w.work(task.Turns) })
			}
		}
	}
	endInput()
	// The history shows which waits are still open.
	time.AfterFunc(lastWaits, func() { os.Exit(0) })
	running.Wait()
	// A server that has just restarted may answer later than this.
	_ = h.client.Close()
}

// A client sends batches only once it knows its server. The tasks report a server that fails.
func (h *holder) warmUp() {
	lock := h.client.Lock(fmt.Sprint("{soak}warm-up:", h.Number), tenure.Options{})
	_ = lock.TryRun(context.Background(), func(context.Context, *tenure.Guard) error { return nil })
}

type worker struct {
	*holder
	task int
}

func (w worker) work(turns []turn) {
	for i := 0; w.input.Err() == nil; i++ {
		w.takeTurn(turns[i%len(turns)])
		time.Sleep(micros(turns[i%len(turns)].Rest))
	}
}

func (w worker) takeTurn(t turn) {
	w.record(now(), "Wait", fields{"key": t.Key, "claim": t.Claim})
	for {
		err := w.acquireAndHold(t)
		switch {
		case err == nil:
			return
		case errors.Is(err, tenure.ErrBusy):
			w.record(now(), "Busy", fields{})
			return
		case t.Style != "Cancel" || !errors.Is(err, context.Canceled):
			w.record(now(), "Error", fields{"text": err.Error()})
			time.Sleep(retryPause)
		}
		if t.Wait != nil {
			w.record(now(), "Cancel", fields{})
			return
		}
	}
}

// Returns the error of the acquisition.
func (w worker) acquireAndHold(t turn) error {
	options := tenure.Options{TTL: micros(w.TTL), ConfirmHandOver: t.MinValidity != nil}
	options.ManualRenewal = t.Style == "Expire" || t.Style == "Extend"
	if t.Style == "Deadline" {
		return w.runUntilDeadline(t, w.client.Lock(t.Key, options))
	}
	if len(t.Set) > 0 {
		held, err := w.client.LockAll(t.Set, options).Acquire(context.Background())
		if err == nil {
			w.hold(t, held.Guard(t.Key), held.Release)
		}
		return err
	}
	guard, err := t.acquire(t.claim(w.client.Lock(t.Key, options)))
	if err == nil {
		w.hold(t, guard, guard.Release)
	}
	return err
}

// One context limits the wait and the work. Returns the error of the acquisition.
func (w worker) runUntilDeadline(t turn, lock *tenure.Lock) error {
	deadline := time.Now().Add(micros(*t.Wait))
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	hasHeld := false
	err := lock.Run(ctx, func(_ context.Context, guard *tenure.Guard) error {
		hasHeld = true
		left := time.Until(deadline).Microseconds()
		hasTime := t.Hold <= left
		t.Hold = min(t.Hold, left)
		// Run releases the lock.
		w.hold(t, guard, func(context.Context) error { return nil })
		if !hasTime {
			<-ctx.Done()
			w.record(now(), "Timeout", fields{})
		}
		return nil
	})
	if hasHeld {
		// The history has the loss, which is the only other error.
		return nil
	}
	return err
}

func (t turn) claim(lock *tenure.Lock) *tenure.Lock {
	switch string(t.Claim) {
	case `"Exclusive"`:
		return lock
	case `"Read"`:
		return lock.Reader()
	default:
		var claim struct{ Permits struct{ Permits, Limit int } }
		must(json.Unmarshal(t.Claim, &claim))
		return lock.Permits(claim.Permits.Permits, claim.Permits.Limit)
	}
}

func (t turn) acquire(lock *tenure.Lock) (*tenure.Guard, error) {
	switch {
	case t.Wait == nil:
		return lock.Acquire(context.Background())
	case *t.Wait == 0:
		return lock.TryAcquire(context.Background())
	case t.Style == "Cancel":
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(micros(*t.Wait), cancel)
		return lock.Acquire(ctx)
	default:
		ctx, cancel := context.WithTimeout(context.Background(), micros(*t.Wait))
		defer cancel()
		return lock.Acquire(ctx)
	}
}

// The clock is read before each look at the lease, so a pause never prolongs the recorded hold.
func (w worker) hold(t turn, guard *tenure.Guard, release func(context.Context) error) {
	begin := fields{"token": guard.FencingToken(), "slots": append([]int{}, guard.Slots()...)}
	began := now()
	isValid := guard.Err() == nil
	if !isValid {
		begin["valid_until"] = 0
	}
	w.record(began, "Begin", begin)
	w.count("read", t, guard)
	if t.Style == "Extend" {
		go w.keepExtending(guard)
	}
	reading := w.startFencedRead(t, guard)
	done := time.After(micros(began + t.Hold - now()))
	validUntil, isOneStep := w.secureStep(t, guard)
	if isOneStep {
		select {
		case <-done:
		case <-w.input.Done():
		}
	} else {
		validUntil = max(began, w.watch(guard, done))
	}
	at := now()
	loss := guard.Err()
	end := fields{}
	if loss != nil {
		end["loss"] = loss.Error()
		if isValid {
			w.record(at, "Renewal", fields{"valid_until": validUntil})
		}
		at = now()
	}
	w.record(at, "End", end)
	writes := loss == nil || isOneStep
	if writes {
		w.count("write", t, guard)
	}
	if count, hasRead := <-reading; hasRead && writes {
		w.commitFenced(t, guard, count+1)
	}
	if err := release(context.Background()); err != nil && loss == nil {
		w.record(now(), "Error", fields{"text": err.Error()})
	}
}

// Renews as often as the client would, until the release or the loss.
func (w worker) keepExtending(guard *tenure.Guard) {
	for {
		select {
		case <-guard.Context().Done():
			return
		case <-time.After(micros(w.TTL / 3)):
			// The history has the loss, if one follows.
			_ = guard.Extend(guard.Context(), micros(w.TTL))
		}
	}
}

// Work in one step heeds no loss, and relies on the time that Extend has promised.
func (w worker) secureStep(t turn, guard *tenure.Guard) (validUntil int64, isSecured bool) {
	if t.Style != "OneStep" {
		return 0, false
	}
	validUntil = now() + w.TTL
	return validUntil, guard.Extend(guard.Context(), micros(w.TTL)) == nil
}

// Waits for the end of the hold. A guard does not tell its validity, and a busy host delays the notice
// of a loss. So this returns the last time at which the guard claimed the lock.
func (w worker) watch(guard *tenure.Guard, done <-chan time.Time) (lastHeld int64) {
	for at := now(); guard.Err() == nil; at = now() {
		lastHeld = at
		select {
		case <-done:
			return lastHeld
		case <-w.input.Done():
			return lastHeld
		case <-time.After(lookInterval):
		}
	}
	return lastHeld
}

func (w worker) count(step string, t turn, guard *tenure.Guard) {
	if t.Counts {
		name := fmt.Sprintf("%d.%d", w.Number, w.task)
		must(w.counters.EvalSha(context.Background(), w.Script, nil, step, t.Key, guard.FencingToken(), name).Err())
	}
}

type fields map[string]any

// Other processes have the file open, too, so each write appends a whole line.
func (w worker) record(at int64, event string, entry fields) {
	entry["at"] = at
	entry["event"] = event
	entry["worker"] = []int{w.Number, w.task}
	must(json.NewEncoder(w.history).Encode(entry))
}

// Microseconds on the clock that all processes of a host share.
func now() int64 {
	var reading unix.Timespec
	must(unix.ClockGettime(unix.CLOCK_MONOTONIC, &reading))
	return reading.Nano() / 1000
}

func micros(count int64) time.Duration { return time.Duration(count) * time.Microsecond }

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// A fraction of the margin by which a lease ends before its key.
const lookInterval = 10 * time.Millisecond

// As in the holder in Rust.
const (
	retryPause = 100 * time.Millisecond
	lastWaits  = 25 * time.Second
)
