package tenure

// Plans in which three instances run the loop of one job: their format, how random ones are made, and the instances.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"example.com/tenure/internal/wire"
)

// plannedLoop is the job of the calls of the kind "loop". Each of those is one process, with a client of its own. It
// begins at At, and is stopped after Timeout.
type plannedLoop struct {
	Period time.Duration
	// IsCron gives the period as an expression, and HadOtherSchedule lets the first run replace an older one.
	IsCron, HadOtherSchedule bool          `json:",omitempty"`
	CatchUp                  time.Duration `json:",omitempty"`
	// Runs has the work of the first runs, on whichever instance. Later ones succeed at once.
	Runs []plannedWork `json:",omitempty"`
}

type plannedWork struct {
	Takes time.Duration `json:",omitempty"`
	// Fails is empty, "error" or "panic".
	Fails string `json:",omitempty"`
	// Then is a fault that begins as the work ends. Unless it is for everyOne, it hits the work's own client.
	Then *plannedFault `json:",omitempty"`
}

const (
	loopInstances = 3
	// loopKey is the index of the job's key.
	loopKey = 0
	// longestRefusal outlasts the longest TTL. More would only cost time, since each waiter asks ten times a second.
	longestRefusal = 80 * time.Second
)

func randomLoopPlan(seed uint64) plan {
	d := dice{rand.New(rand.NewPCG(seed, 1))}
	lease := pick(d, time.Second, 3*time.Second, 3*time.Second, 10*time.Second, 10*time.Second, 70*time.Second, 70*time.Second)
	period := pick(d, time.Second, 4*time.Second, time.Minute, time.Minute, time.Minute)
	if lease > time.Minute {
		// Only the longer of these periods has room for five TTLs.
		period = pick(d, time.Minute, time.Minute, 6*time.Minute)
	}
	p := plan{Setup: "server", Servers: 1, Retries: pick(d, 0, 1, 1, 2)}
	p.Options = []Options{{TTL: lease, MinHold: d.upTo(0, 0, 0, min(time.Second, period/4))}}
	p.Loop = &plannedLoop{Period: period, IsCron: period >= time.Minute && !d.oneIn(3), CatchUp: pick(d, 0, 10*time.Minute)}
	length := max(20*time.Second, pick[time.Duration](d, 3, 4)*period) + loopLogLimit + time.Second

	isCalm := d.oneIn(8)
	p.addInstances(d, length, isCalm)
	for range 6 {
		p.Loop.Runs = append(p.Loop.Runs, plannedWork{Takes: d.upTo(0, period/50, period/4)})
	}
	if !isCalm {
		for _, trouble := range few(d, p.addOutage, p.addOutage, p.addOutageAfterWork, p.addOutageAfterWork, p.addOutsider,
			p.addFailure, p.addOverrun, p.addStalledLog) {
			trouble(d, length)
		}
	}
	return p
}

// addClient returns the index of a new client.
func (p *plan) addClient(d dice) int {
	p.Clients = append(p.Clients, plannedClient{Latency: 50*time.Microsecond + d.upTo(ms, ms, 10*ms)})
	return len(p.Clients) - 1
}

// addInstances gives each instance one process after another. Each is stopped, killed, or has its client closed.
func (p *plan) addInstances(d dice, length time.Duration, isCalm bool) {
	for range loopInstances {
		for at := d.upTo(0, 0, p.Loop.Period); at < length; {
			client := p.addClient(d)
			end := max(at+ms, pick(d, length, length, length, p.nearScheduledTime(d, length)))
			p.Calls = append(p.Calls, plannedCall{Kind: "loop", At: at, Timeout: end - at, Cancels: true, Client: client, Crowd: 1, Rounds: 1})
			switch how := pick(d, "stop", "stop", "kill", "kill", "close"); {
			case isCalm || end == length:
			case how == "kill":
				p.Faults = append(p.Faults, plannedFault{Kind: "kill", At: end, Client: client})
			case how == "close":
				p.Clients[client].CloseAt = end
			}
			at = end + d.upTo(time.Second, p.Loop.Period)
		}
	}
}

// nearScheduledTime returns a moment that is mostly close to a scheduled time, since the loops sleep in between.
func (p *plan) nearScheduledTime(d dice, length time.Duration) time.Duration {
	period := p.Loop.Period
	scheduled := d.upTo(length - loopLogLimit).Truncate(period)
	return max(0, scheduled-d.upTo(0, 0, time.Second)+d.upTo(10*ms, 200*ms, period/4, period))
}

// randomOutage returns an outage of one client or of all, without its time.
func (p *plan) randomOutage(d dice) plannedFault {
	lease := p.Options[0].TTL
	f := plannedFault{
		Kind:   pick(d, "down", "down", "silence", "no writes", "full memory"),
		Span:   pick(d, lease/2-d.upTo(lease/4), d.upTo(lease), d.upTo(2*max(lease, p.Loop.Period))),
		Client: pick(d, everyOne, d.IntN(len(p.Clients))),
	}
	switch f.Kind {
	case "silence":
		f.Span = min(f.Span, longestFault)
	case "no writes", "full memory":
		f.Span = min(f.Span, longestRefusal)
	}
	return f
}

func (p *plan) addOutage(d dice, length time.Duration) {
	f := p.randomOutage(d)
	f.At = p.nearScheduledTime(d, length)
	f.Aim = pick(d, "", "before", "after")
	p.Faults = append(p.Faults, f)
}

func (p *plan) addOutageAfterWork(d dice, _ time.Duration) {
	f := p.randomOutage(d)
	p.Loop.Runs[d.IntN(3)].Then = &f
}

// addOutsider lets a client that knows nothing of the job take its lock.
func (p *plan) addOutsider(d dice, length time.Duration) {
	period := p.Loop.Period
	at := p.nearScheduledTime(d, length)
	hold := d.upTo(period, 3*period, 3*period)
	p.Calls = append(p.Calls, plannedCall{Kind: "acquire", At: at, Hold: hold, Timeout: period, Client: p.addClient(d), Crowd: 1, Rounds: 1})
}

func (p *plan) addFailure(d dice, _ time.Duration) {
	for range 1 + d.IntN(3) {
		p.Loop.Runs[d.IntN(4)].Fails = pick(d, "error", "panic")
	}
}

func (p *plan) addOverrun(d dice, _ time.Duration) {
	period := p.Loop.Period
	// Work that ends just at a scheduled time races with the end of the others' waits.
	p.Loop.Runs[d.IntN(3)].Takes = pick(d, period+d.upTo(3*period/2), 2*period-d.upTo(100*ms))
}

// addStalledLog blocks a log handler, which is the only way in which a caller in Go stops for long while its client runs.
func (p *plan) addStalledLog(d dice, length time.Duration) {
	f := plannedFault{Kind: "stalled log", At: d.upTo(0, 0, length), Span: d.upTo(length, 2*length)}
	f.Client = pick(d, everyOne, d.IntN(len(p.Clients)))
	p.Faults = append(p.Faults, f)
	p.Loop.HadOtherSchedule = p.Loop.IsCron
}

// loopsEnd returns when the last loop is stopped, or zero in a plan without any.
func (p plan) loopsEnd() (end time.Duration) {
	for _, call := range p.Calls {
		if call.Kind == "loop" {
			end = max(end, call.At+call.Timeout)
		}
	}
	return end
}

func (l *plannedLoop) period(retries int) Period {
	if l.IsCron {
		return Period{Cron: fmt.Sprintf("*/%d * * * *", l.Period/time.Minute), Zone: "UTC", Retries: retries}
	}
	return Period{Every: l.Period, Retries: retries}
}

// recordKey returns the key of the job's record.
func (l *plannedLoop) recordKey() string {
	return wire.RecordKey(planKeys[loopKey], must(l.period(0).rules()).RecordName())
}

// storeOtherSchedule records a run by another schedule, whose period is over when the plan begins.
func (r *planRun) storeOtherSchedule() {
	ran := planEpoch.Add(-45 * time.Hour)
	schedule := &wire.Schedule{Ends: ran.Add(24*time.Hour - time.Minute), Zone: "UTC", Expression: "0 3 * * *"}
	record := wire.Record{FencingToken: ran.UnixMicro(), Period: ran.Unix(), Attempt: 1, State: wire.RunSucceeded, Holder: "old", Schedule: schedule}
	r.servers[0].do("set", r.Loop.recordKey(), record.String())
}

// runLoop is a process that runs the loop until it is stopped, and then closes its client.
func (r *planRun) runLoop(ctx context.Context, v *visit, lock *Lock) {
	err := lock.RunScheduled(ctx, r.Loop.period(r.Retries), r.Loop.CatchUp, func(_ context.Context, run *JobRun) error {
		return r.workInLoop(v, run)
	})
	r.judge(v, "RunScheduled", err)
	r.locked(func() {
		r.require(ctx.Err() != nil || v.client.isClosed, "10.14 no error ends a loop", "%v has ended", v.client)
		v.client.hasStopped = !v.client.isClosed
	})
	r.close(v.client)
}

// workInLoop does the next work of the plan, and stops at a loss.
func (r *planRun) workInLoop(v *visit, run *JobRun) error {
	r.startJob(v, run.Scheduled)
	endWork := r.claim(v, run.guard)
	defer endWork()
	started, work := r.beginLoopRun(v, run)
	select {
	case <-time.After(work.Takes):
	case <-run.guard.Context().Done():
	}
	loss := run.guard.Err()
	r.locked(func() {
		r.tell("%v ends its work with the failure %q and the loss %v", v.client, work.Fails, loss)
		started.work.end = r.now()
		started.hasSucceeded = work.Fails == "" && loss == nil
		if work.Then != nil {
			f := *work.Then
			if f.Client != everyOne {
				f.Client = v.Client
			}
			r.strike(f, nil)
		}
	})
	switch work.Fails {
	case "error":
		return errors.New("the plan lets the job fail")
	case "panic":
		panic("the plan lets the job panic")
	default:
		return loss
	}
}

// planLog is the log handler of a client in a plan with a loop. It keeps the warnings and errors for the rules.
type planLog struct {
	slog.Handler
	run    *planRun
	client *planClient
}

func (planLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

func (l planLog) Handle(_ context.Context, record slog.Record) error {
	r := l.run
	line := loggedLine{client: l.client, message: record.Message, fields: map[string]string{}}
	record.Attrs(func(field slog.Attr) bool {
		line.fields[field.Key] = field.Value.String()
		return true
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	line.at = r.now()
	r.lines = append(r.lines, line)
	r.tell("%v logs %q %.150q", l.client, line.message, line.fields)
	for r.now() < l.client.logStalledUntil {
		r.sleepUnlocked(l.client.logStalledUntil - r.now())
	}
	return nil
}
