//go:build unix

package tenure

// Runs plans, and shrinks one that breaks a rule. docs/contributing/go-plans.md has the commands.

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"
)

var (
	planCount = flag.Uint64("plans", 200, "the number of random plans")
	planSeed  = flag.Uint64("plans.seed", 0, "the seed of the first plan")
	planTime  = flag.Duration("plans.for", 0, "the time for which to search, in place of a number of plans")
	planFile  = flag.String("plans.replay", "", "a file with the plan to run in place of each random one")
)

func TestRandomPlans(t *testing.T) {
	l := newPlanLab(t)
	planOf := randomPlan
	if *planFile != "" {
		saved := readPlan(t, *planFile)
		planOf = func(uint64) plan { return saved }
	}
	began := time.Now()
	count := uint64(0)
	for ; *planTime == 0 && count < *planCount || time.Since(began) < *planTime; count++ {
		seed := *planSeed + count
		if run := l.run(t, planOf(seed)); run.broken != "" {
			t.Errorf("plan %d, with the seed %d, breaks %q after %v", count+1, seed, run.broken, time.Since(began).Round(time.Second))
			t.Fatal(l.shrink(t, run).report(t))
		}
	}
	t.Logf("%d plans from the seed %d have passed in %v", count, *planSeed, time.Since(began).Round(time.Second))
}

func readPlan(t *testing.T, path string) (p plan) {
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	decoder := json.NewDecoder(file)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&p); err != nil {
		t.Fatalf("%s holds no plan: %v", path, err)
	}
	return p
}

func (p plan) String() string { return string(must(json.Marshal(p))) }

// report saves the run's plan in a file, and returns its story.
func (r *planRun) report(t *testing.T) string {
	file := must(os.CreateTemp("", "tenure-plan-*.json"))
	defer file.Close()
	must(fmt.Fprintln(file, r.plan))
	return fmt.Sprintf("\n%s\nThe plan is\n%s\nTo replay it: go test -run %s -plans 30 -plans.replay %s", r.story(), r.plan, t.Name(), file.Name())
}

// shrink returns a run that breaks the same rule, and whose plan has no part that is not needed for that.
func (l *planLab) shrink(t *testing.T, run *planRun) *planRun {
	for hasShrunk := true; hasShrunk; {
		hasShrunk = false
		for i := 0; i < len(run.smaller()); {
			if again := l.reproduce(t, run.smaller()[i], run.broken); again != nil {
				run = again
				hasShrunk = true
			} else {
				i++
			}
		}
	}
	return run
}

// reproduce returns a run that breaks the rule, or nil. It makes several, since a plan fixes neither the order of
// goroutines nor the client's jitter.
func (l *planLab) reproduce(t *testing.T, p plan, rule string) *planRun {
	for range 3 {
		if run := l.run(t, p); run.broken == rule {
			return run
		}
	}
	return nil
}

// smaller returns the plans that lack one part of this one.
func (p plan) smaller() (plans []plan) {
	add := func(change func(*plan)) {
		q := p
		q.Clients = slices.Clone(p.Clients)
		q.Options = slices.Clone(p.Options)
		q.Calls = slices.Clone(p.Calls)
		q.Faults = slices.Clone(p.Faults)
		change(&q)
		if q.String() != p.String() {
			plans = append(plans, q)
		}
	}
	for i := range p.Faults {
		add(func(q *plan) { q.Faults = slices.Delete(q.Faults, i, i+1) })
	}
	for i := range p.Calls {
		add(func(q *plan) { q.Calls = slices.Delete(q.Calls, i, i+1) })
	}
	for i, call := range p.Calls {
		add(func(q *plan) { q.Calls[i].Crowd = (call.Crowd + 1) / 2 })
		add(func(q *plan) { q.Calls[i].Rounds = (call.Rounds + 1) / 2 })
		add(func(q *plan) { q.Calls[i].Sales = 0 })
		add(func(q *plan) { q.Calls[i].Extend = 0 })
	}
	for i, options := range p.Options {
		add(func(q *plan) { q.Options[i] = Options{TTL: options.TTL, OtherLibraries: options.OtherLibraries} })
	}
	for i, client := range p.Clients {
		add(func(q *plan) { q.Clients[i] = plannedClient{Latency: client.Latency} })
	}
	return plans
}
