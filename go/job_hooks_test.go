package tenure

// A job whose log handler or hooks block or panic.

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// hostWithOptions returns a host whose client has these settings, and otherwise those of [world.user].
func (w *jobWorld) hostWithOptions(change func(*redis.UniversalOptions), more ...ClientOption) user {
	n := w.newNetwork()
	options := w.options
	options.Dialer = n.dial
	change(&options)
	logger := WithLogger(slog.New(slog.NewTextHandler(w, nil)))
	client, err := Open(options, append([]ClientOption{logger}, more...)...)
	w.ok(err)
	w.Cleanup(func() { client.Close() })
	return user{Client: client, network: n, lock: client.Lock(w.key, Options{TTL: ttl})}
}

const scheduleHasChanged = "tenure: the job's schedule has changed; give all its hosts the same one"

func TestAStalledLogHandlerStopsNoLoop(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		log := w.at("2024-05-09 03:00 +00")
		w.calls(w.host(), Period{Cron: "0 3 * * *", Zone: "UTC"}, succeeding, JobRan)
		w.setClock("2024-05-10 03:59 +00")
		u, handler := w.userWithStalledLog(w.options)
		log.startOn(u, hourlyTwice, failing)
		log.after(62*time.Minute, "10 04:00", "10 04:00 #2", "10 05:00", "10 05:00 #2")
		w.check(handler.isStalledIn(scheduleHasChanged), "the change was not logged")
		w.isFree()
	})
}

func TestAStalledLogHandlerStopsNoLoopThatWaitsForItsLock(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		log := w.at("2024-05-10 03:59 +00")
		w.ok(w.admin.Set(w.Context(), w.key, "forgotten", 0).Err())
		u, handler := w.userWithStalledLog(w.options)
		log.startOn(u, hourly, succeeding)
		log.after(61 * time.Second)
		w.check(handler.isStalledIn("tenure: held by another client, without a TTL"), "the key was not logged")
		w.ok(w.admin.Del(w.Context(), w.key).Err())
		log.after(time.Second, "10 04:00")
	})
}

func TestAStalledLogHandlerKeepsNoLockOfASingleCall(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		w.setClock("2024-05-09 03:00 +00")
		w.calls(w.host(), Period{Cron: "0 3 * * *", Zone: "UTC"}, succeeding, JobRan)
		w.setClock("2024-05-10 04:00 +00")
		u, handler := w.userWithStalledLog(w.options)
		call := w.begin(w.Context(), u, hourly, 0, succeeding)
		w.check(handler.isStalledIn(scheduleHasChanged), "the change was not logged")
		w.isFree()
		w.calls(w.host(), hourly, w.forbidden, JobDone)
		w.check(len(call) == 0, "the call has returned before its warning was written")
	})
}

func TestAJobKeepsItsFirstLinesInOrderForAStalledLogHandler(t *testing.T) {
	onOneServer(t, func(w *world) {
		handler := &stalledHandler{Handler: slog.NewTextHandler(w, nil), resumed: make(chan struct{})}
		client, err := Open(w.options, WithLogger(slog.New(handler)))
		w.ok(err)
		defer client.Close()
		log := &jobLog{lock: client.Lock(w.key, Options{})}
		write := func(number int) { log.write(w.Context(), slog.LevelWarn, time.Duration(number).String()) }
		for number := range 2 * maxPendingLines {
			write(number)
		}
		close(handler.resumed)
		log.flush()
		write(maxPendingLines)
		log.flush()

		w.check(len(handler.messages) == maxPendingLines+1, "the handler has got %d lines", len(handler.messages))
		for number, message := range handler.messages {
			w.check(message == time.Duration(number).String(), "line %d is %q", number, message)
		}
	})
}

// panickingHandler is a log handler that panics in Handle, or already in Enabled.
type panickingHandler struct {
	slog.Handler
	isEarly bool
}

func (h panickingHandler) Enabled(context.Context, slog.Level) bool {
	if h.isEarly {
		panic("no request in this context")
	}
	return true
}

func (panickingHandler) Handle(context.Context, slog.Record) error {
	panic("no request in this context")
}

func TestALogHandlerThatPanicsEndsNoLoop(t *testing.T) {
	for _, isEarly := range []bool{false, true} {
		forJobsOnOneServer(t, func(w *jobWorld) {
			output, err := os.Create(filepath.Join(w.TempDir(), "stderr"))
			w.ok(err)
			defer output.Close()
			defer func(original *os.File) { os.Stderr = original }(os.Stderr)
			os.Stderr = output

			log := w.at("2024-05-10 03:59 +00")
			u := w.hostWithOptions(func(*redis.UniversalOptions) {}, WithLogger(slog.New(panickingHandler{isEarly: isEarly})))
			// The loop logs the failure, and a goroutine of the client logs the loss.
			a := log.startOn(u, hourly, func(ctx context.Context, run *JobRun) error {
				w.expire(w.key)
				return run.Extend(ctx, ttl)
			})
			log.after(62*time.Minute, "10 04:00", "10 05:00")
			a.stop()
			w.ok(<-a.ended)
			w.ok(u.Close())

			written, err := os.ReadFile(output.Name())
			w.ok(err)
			w.mentions(string(written), "tenure: the log handler has panicked")
			w.mentions(string(written), "no request in this context")
		})
	}
}

// interceptor is a hook of go-redis that calls a function before each dial, command or pipeline.
type interceptor func(place string)

func (before interceptor) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		before("DialHook")
		return next(ctx, network, address)
	}
}

func (before interceptor) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		before("ProcessHook")
		return next(ctx, command)
	}
}

func (before interceptor) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		before("ProcessPipelineHook")
		return next(ctx, commands)
	}
}

func TestAHookThatPanicsIsReportedAndEndsNoLoop(t *testing.T) {
	for _, broken := range []string{"DialHook", "ProcessHook", "ProcessPipelineHook", "Dialer", "OnConnect", "provider"} {
		t.Run(broken, func(t *testing.T) {
			forJobsOnOneServer(t, func(w *jobWorld) {
				var isMended atomic.Bool
				before := interceptor(func(place string) {
					if place == broken && !isMended.Load() {
						panic("a bug in " + place)
					}
				})
				u := w.hostWithOptions(func(options *redis.UniversalOptions) {
					dial := options.Dialer
					options.Dialer = func(ctx context.Context, network, address string) (net.Conn, error) {
						before("Dialer")
						return dial(ctx, network, address)
					}
					options.OnConnect = func(context.Context, *redis.Conn) error {
						before("OnConnect")
						return nil
					}
					options.CredentialsProvider = func() (username, password string) {
						before("provider")
						return "", ""
					}
				}, WithHooks(func(server *redis.Client) { server.AddHook(before) }))

				log := w.at("2024-05-10 03:59 +00")
				log.startOn(u, hourly, succeeding)
				log.after(90 * time.Second)
				w.mentions(w.logged(), cannotBegin)
				w.mentions(w.logged(), "has panicked: a bug in "+broken)
				isMended.Store(true)
				log.after(15*time.Second, "10 04:00")
			})
		})
	}
}
