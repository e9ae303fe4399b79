package eviction

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/invariant"
)

func init() { invariant.IsChecked = true }

// testing/eviction/README.md describes the cases.
func TestTheCasesThatRustRunsToo(t *testing.T) {
	const checkout = "../../.."
	if _, err := os.Stat(filepath.Join(checkout, "Cargo.toml")); err != nil {
		t.Skip("the cases are in the repository, and not in the Go module")
	}
	text, err := os.ReadFile(filepath.Join(checkout, "testing/eviction/cases.txt"))
	if err != nil {
		t.Fatal(err)
	}
	cases := strings.Split(string(text), "\ncase ")[1:]
	if len(cases) == 0 {
		t.Fatal("testing/eviction has no cases")
	}
	for _, one := range cases {
		name, steps, _ := strings.Cut(one, "\n")
		t.Run(name, func(t *testing.T) {
			b := bench{T: t}
			for step := range strings.Lines(steps) {
				if words := strings.Fields(step); len(words) > 0 && words[0] != "#" {
					b.take(words)
				}
			}
		})
	}
}

type bench struct {
	*testing.T
	state State
	now   clock.Instant
}

func (b *bench) take(words []string) {
	switch words[0] {
	case "pass":
		b.now = b.now.Add(b.span(words[1]))
	case "look":
		reply := fmt.Sprintf("used_memory:%s\r\nused_memory_rss:7\r\nmaxmemory:%s\r\nmaxmemory_policy:%s\r\nevicted_keys:%s\r\n",
			words[3], words[2], words[1], words[4])
		b.state.RecordLook(b.now, strings.ReplaceAll(reply, ":-", ":"))
	case "hidden":
		b.state.RecordLook(b.now, nil)
	case "busy":
		b.state.RecordFailedLook(b.now)
	case "expect":
		last := len(words) - 1
		if got := b.answer(words[1:last]); got != words[last] {
			b.Fatalf("%q: got %s", words, got)
		}
	default:
		b.Fatalf("unknown step %q", words)
	}
}

func (b *bench) answer(question []string) string {
	yesOrNo := map[bool]string{true: "yes", false: "no"}
	switch question[0] {
	case "locks":
		return map[Pressure]string{None: "granted", Full: "full", LimitHidden: "limit-hidden", Rising: "rising"}[b.state.Pressure(b.now)]
	case "look":
		return yesOrNo[b.state.IsLookDue(b.now, false)]
	case "look-for-job":
		return yesOrNo[b.state.IsLookDue(b.now, true)]
	case "evicted":
		return yesOrNo[b.state.HasEvicted()]
	case "on-time":
		scheduled := time.Unix(1_800_000_000, 0)
		if question[1] == "named" {
			return yesOrNo[IsOnTime(scheduled, time.Time{})]
		}
		return yesOrNo[IsOnTime(scheduled.Add(b.span(question[1])), scheduled)]
	default:
		return "an unknown question"
	}
}

func (b *bench) span(millis string) time.Duration {
	span, err := time.ParseDuration(millis + "ms")
	if err != nil {
		b.Fatal(err)
	}
	return span
}
