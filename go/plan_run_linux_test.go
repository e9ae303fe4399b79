package tenure

// One run of a plan: its clients, its course and its story.

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"regexp"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
	"example.com/tenure/scripts"
)

type planRun struct {
	plan
	world   *world
	began   time.Time
	clients []*planClient

	// mu guards all that follows, and the fields of the run's servers, clients, paths and links. It is held while a
	// server runs a command, so the rules see the servers as they are.
	mu      sync.Mutex
	servers []*planServer
	// aimed has the faults that wait for a script.
	aimed  []*plannedFault
	events []string
	facts
	loopFacts
}

type planClient struct {
	*Client
	plannedClient
	index int
	// paths has one for each server, and batchers one for each of the plan's options.
	paths    []*planPath
	batchers []*Batcher[int, struct{}, bool]
	isClosed bool
	// closing has an element during a call of Close.
	closing chan struct{}
	// hasStopped says that the client was closed only after its loop had returned.
	hasStopped bool
	// logStalledUntil is the end of a fault.
	logStalledUntil time.Duration
}

// recoveryTime is how long after an outage a renewal may take to end its pause, wait for a connection, and log in.
func (c *planClient) recoveryTime() time.Duration { return 100*ms + 20*c.Latency }

// String is also the client's label.
func (c *planClient) String() string { return fmt.Sprint("client", c.index) }

// run plays a plan on the virtual time and the network of the written scenarios.
func (l planLab) run(t *testing.T, p plan) (r *planRun) {
	// Virtual time stands still while a goroutine spins or waits for a mutex.
	watchdog := time.AfterFunc(2*time.Minute, func() {
		debug.SetTraceback("all")
		panic("time stands still in the plan " + p.String())
	})
	defer watchdog.Stop()
	r = &planRun{plan: p, facts: facts{lostKeysAt: longAgo, troubledUntil: longAgo}}
	r.startedUntil = map[time.Duration]time.Duration{}
	defer func() {
		// A bubble panics if a goroutine outlasts it.
		if cause := recover(); cause != nil {
			r.broken = "15.7 no call or goroutine outlasts Close"
			r.events = append(r.events, fmt.Sprint(cause))
		}
	}()
	runWorld(t, redis.UniversalOptions{Addrs: []string{l[0].socket}}, func(w *world) {
		r.world = w
		r.began = time.Now()
		for index := range p.Servers {
			r.servers = append(r.servers, l.newServer(r, index))
		}
		for index := range p.Clients {
			r.clients = append(r.clients, r.open(index))
		}
		r.play()
	})
	return r
}

func (r *planRun) play() {
	if r.Loop != nil && r.Loop.HadOtherSchedule {
		r.storeOtherSchedule()
	}
	for _, f := range r.Faults {
		r.after(f.At, func() { r.beginFault(f) })
	}
	for _, c := range r.clients {
		if c.CloseAt > 0 {
			time.AfterFunc(c.CloseAt, func() { r.close(c) })
		}
	}
	closeAll := func() {
		r.locked(r.check)
		together(len(r.clients), func(index int) { r.close(r.clients[index]) })
	}
	// A call that hangs has broken a rule by then, and Close ends it.
	time.AfterFunc(r.loopsEnd()+15*time.Minute, closeAll)
	together(len(r.Calls), func(index int) {
		together(r.Calls[index].Crowd, func(member int) {
			call := r.Calls[index]
			if call.Key == everyOne {
				call.Key = (index + member) % len(planKeys)
			}
			call.Extend -= call.Extend / 8 * time.Duration(member%4) // so that a batch of renewals may meet unequal TTLs
			time.Sleep(call.At)
			for range call.Rounds {
				r.perform(call)
			}
		})
	})
	for wait := r.untilSettled(); wait > 0; wait = r.untilSettled() {
		time.Sleep(wait)
	}
	closeAll()
	time.Sleep(settlingTime)
	r.locked(r.checkData)
	if r.Loop != nil {
		r.locked(r.checkLoops)
	}
}

// untilSettled returns how much longer the faults last, and the clients may then take to tidy up.
func (r *planRun) untilSettled() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	end := r.troubledUntil
	for _, f := range r.Faults {
		end = max(end, f.At+aimingTime)
	}
	for _, v := range r.visits {
		end = max(end, min(v.leftAt, r.now()))
	}
	return end + settlingTime + ms - r.now()
}

func (r *planRun) open(index int) *planClient {
	c := &planClient{plannedClient: r.Clients[index], index: index, closing: make(chan struct{}, 1)}
	var models []*redis.Client
	for _, server := range r.servers {
		path := newPlanPath(c, server)
		c.paths = append(c.paths, path)
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return path.dial(ctx, "unix", server.socket) }
		model := redis.NewClient(&redis.Options{Addr: server.socket, Dialer: dial})
		defer model.Close()
		models = append(models, model)
	}
	settings := []ClientOption{WithLogger(slog.New(slog.DiscardHandler))}
	if r.Loop != nil {
		settings = append(settings, WithLogger(slog.New(planLog{run: r, client: c})))
	}
	if r.Setup == "replicas" {
		settings = append(settings, WithReplicas(1))
	}
	if first := models[0].Options(); r.Setup == "quorum" {
		c.Client = must(OpenQuorum(models, settings...))
	} else {
		c.Client = must(Open(redis.UniversalOptions{Addrs: []string{first.Addr}, Dialer: first.Dialer, PoolSize: c.PoolSize}, settings...))
		if c.AlwaysShares {
			c.primary.SharesDataFrom = 0
		}
	}
	for options := range r.Options {
		c.batchers = append(c.batchers, r.newBatcher(c, options))
	}
	return c
}

func (r *planRun) close(c *planClient) {
	// A second Close waits for the first at a mutex, which would make the virtual time stand still.
	c.closing <- struct{}{}
	defer func() { <-c.closing }()
	r.locked(func() {
		r.tell("%v closes", c)
		c.isClosed = true
	})
	err := c.Close()
	r.locked(func() {
		r.tell("%v: Close returns %v", c, err)
		r.mayHaveOrphans = r.mayHaveOrphans || r.now() < r.troubledUntil+settlingTime
	})
}

func (r *planRun) now() time.Duration { return time.Since(r.began) }

func (r *planRun) locked(action func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	action()
}

// after runs an action under r.mu once the span has passed.
func (r *planRun) after(span time.Duration, action func()) {
	time.AfterFunc(span, func() { r.locked(action) })
}

// tell adds a line to the story, which ends at the first breach. It needs r.mu.
func (r *planRun) tell(format string, args ...any) {
	if r.broken == "" {
		r.events = append(r.events, fmt.Sprintf("%10.4f ", r.now().Seconds())+fmt.Sprintf(format, args...))
	}
}

// story returns the events, with scripts by their names, and with short tokens and replies.
func (r *planRun) story() string {
	names := []string{wire.SharedValue, "shared"}
	for _, name := range must(fs.Glob(scripts.Files, "*.lua")) {
		text := string(must(scripts.Files.ReadFile(name)))
		names = append(names, "evalsha "+redis.NewScript(text).Hash(), name, "eval "+text, name)
	}
	byName := strings.NewReplacer(names...)
	noise := regexp.MustCompile(`(\r\n)?[$*]\d+\r\n|\r\n|\{t\}\w:tenure:\S+ `)
	secret := regexp.MustCompile(`([0-9a-f]{6})[0-9a-f]{26}|(tenure:\w{4})\w+:2`)
	var story strings.Builder
	for _, event := range r.events {
		line := noise.ReplaceAllString(byName.Replace(event), " ")
		fmt.Fprintf(&story, "%.300s\n", secret.ReplaceAllString(line, "$1$2"))
	}
	return story.String()
}

// must is for errors of the test's own files and sockets, which no plan can cause.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
