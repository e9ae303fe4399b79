package overload

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/tenure/internal/invariant"
	"example.com/tenure/internal/transport"
)

func init() { invariant.IsChecked = true }

var caseStart = time.Unix(1e9, 0)

// caseStep is a line of a case. testing/overload/README.md describes them.
type caseStep struct {
	line int
	text string
}

func TestOverloadCases(t *testing.T) {
	const checkout = "../../.."
	if _, err := os.Stat(filepath.Join(checkout, "Cargo.toml")); err != nil {
		t.Skip("the cases are in the repository, and not in the Go module")
	}
	cases := readOverloadCases(t, filepath.Join(checkout, "testing/overload/cases.txt"))
	if len(cases) == 0 {
		t.Fatal("testing/overload has no cases")
	}
	for name, steps := range cases {
		t.Run(name, func(t *testing.T) {
			b := &overloadBench{T: t, now: caseStart}
			for _, b.step = range steps {
				b.run(b.step.text)
			}
		})
	}
}

func readOverloadCases(t *testing.T, path string) map[string][]caseStep {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	cases := map[string][]caseStep{}
	var name string
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		switch verb, rest, _ := strings.Cut(line, " "); {
		case line == "" || verb == "#":
		case verb == "case" && cases[rest] == nil:
			name = rest
		case verb == "after" && cases[rest] != nil:
			cases[name] = append(cases[name], cases[rest]...)
		default:
			cases[name] = append(cases[name], caseStep{line: i + 1, text: line})
		}
	}
	return cases
}

// overloadBench runs one case.
type overloadBench struct {
	*testing.T
	step    caseStep
	rule    Rule
	now     time.Time
	callers int
	backlog transport.Backlog
	// arrival describes the last one.
	arrival string
}

func (b *overloadBench) run(text string) {
	verb, rest, _ := strings.Cut(text, " ")
	if repeated, isRepeated := strings.CutPrefix(rest, "times "); isRepeated {
		for range b.number(verb) {
			b.run(repeated)
		}
		return
	}
	switch {
	case text == "free":
		b.backlog.FreeAt = b.now
	case text == "fail":
		const noJitter = 50
		b.rule.RecordFailure(caseStart, noJitter)
	case verb == "start":
		b.rule.RecordStart(b.now, b.backlog, b.limit(rest))
	case verb == "delay":
		b.backlog.Delay = b.span(strings.Fields(rest)[0])
		b.backlog.IsLasting = strings.Contains(rest, "lasting")
		b.backlog.IsSteady = strings.Contains(rest, "steady")
	case text == "grant":
		b.rule.RecordGrant()
	case verb == "callers":
		b.callers = b.number(rest)
	case verb == "pass":
		b.now = b.now.Add(b.span(rest))
	case verb == "told":
		b.rule.RecordSpread(b.now, b.span(rest))
	case verb == "timeout" || verb == "hidden-timeout":
		b.rule.RecordTimeout(b.now, b.callers, b.span(rest), verb == "hidden-timeout")
	case verb == "arrive":
		b.arrive(b.limit(rest))
	case verb == "expect":
		b.expect(rest)
	default:
		b.fail("the step is unknown")
	}
}

func (b *overloadBench) arrive(limit time.Duration) {
	switch how := b.rule.Arrive(b.now, b.callers, limit); how {
	case Arrival{}:
		b.arrival = "in order"
	case Arrival{IsPatient: true}:
		b.arrival = "patient"
	case Arrival{Spread: how.Spread}:
		b.arrival = fmt.Sprint("draws ", how.Spread.Milliseconds())
	default:
		b.fail("a patient caller draws")
	}
}

func (b *overloadBench) expect(text string) {
	subject, wanted, _ := strings.Cut(text, " ")
	var got string
	switch subject {
	case "arrival":
		got = b.arrival
	case "overloaded":
		got = map[bool]string{false: "no", true: "yes"}[b.rule.Spread(b.now) > 0]
	case "backoff":
		var limit string
		limit, wanted, _ = strings.Cut(wanted, " ")
		got = fmt.Sprint(max(0, b.rule.NextStart(b.now, b.backlog, b.limit(limit)).Sub(b.now)).Milliseconds())
	case "report":
		got = b.report(0)
	case "report-after":
		var waited string
		waited, wanted, _ = strings.Cut(wanted, " ")
		got = b.report(b.span(waited))
	case "memory":
		got = fmt.Sprint(max(0, b.rule.RemembersUntil().Sub(b.now)).Milliseconds())
	default:
		b.fail("the expectation is unknown")
	}
	if got != wanted {
		b.fail("got " + got)
	}
}

func (b *overloadBench) report(timedOutAfter time.Duration) string {
	report := b.rule.Report(b.now, b.callers, timedOutAfter)
	if report.Count == 0 {
		return "nothing"
	}
	return fmt.Sprint(report.Count, report.Spread.Milliseconds())
}

func (b *overloadBench) limit(word string) time.Duration {
	switch word {
	case "unlimited":
		return Unlimited
	case "sure":
		return SurelyUnlimited
	default:
		return b.span(word)
	}
}

func (b *overloadBench) span(millis string) time.Duration {
	return time.Duration(b.number(millis)) * time.Millisecond
}

func (b *overloadBench) number(word string) int {
	number, err := strconv.Atoi(word)
	if err != nil {
		b.fail(err.Error())
	}
	return number
}

func (b *overloadBench) fail(why string) { b.Fatalf("line %d, %q: %s", b.step.line, b.step.text, why) }
