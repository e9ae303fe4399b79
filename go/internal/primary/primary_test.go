package primary

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/eviction"
	"example.com/tenure/internal/invariant"
	"example.com/tenure/internal/replicas"
	"example.com/tenure/internal/wire"
)

func init() { invariant.IsChecked = true }

// testing/replicas/README.md describes the cases.
func TestTheCasesThatRustRunsToo(t *testing.T) {
	const checkout = "../../.."
	if _, err := os.Stat(filepath.Join(checkout, "Cargo.toml")); err != nil {
		t.Skip("the cases are in the repository, and not in the Go module")
	}
	for _, file := range []string{"counting.txt", "address.txt", "servers.txt"} {
		text, err := os.ReadFile(filepath.Join(checkout, "testing/replicas", file))
		if err != nil {
			t.Fatal(err)
		}
		cases := strings.Split(string(text), "\ncase ")[1:]
		if len(cases) == 0 {
			t.Fatal(file, "has no case")
		}
		for _, one := range cases {
			name, steps, _ := strings.Cut(one, "\n")
			t.Run(name, func(t *testing.T) {
				b := bench{T: t, now: clock.Instant(100 * time.Second)}
				b.take("settings")
				for step := range strings.Lines(steps) {
					if words := strings.Fields(step); len(words) > 0 && words[0] != "#" {
						b.take(words...)
					}
				}
			})
		}
	}
}

type bench struct {
	*testing.T
	state State
	now   clock.Instant
	// info and acknowledged have the replies to INFO and to WAIT 0.
	info, acknowledged Look
	syncs              int
	witness            replicas.Witness
	roundTrip          time.Duration
	connected          clock.Instant
	verdict            replicas.Verdict
	warnings, actions  []string
}

func (b *bench) take(words ...string) {
	has := func(flag string) bool { return slices.Contains(words, flag) }
	switch words[0] {
	case "settings":
		settings := &Settings{AcceptsEviction: has("accept-eviction"), CountsReplicas: !has("fixed")}
		b.state = New(settings, has("single-address"), func() replicas.Witness { return b.witness })
	case "primary":
		b.info = info("master", words[1], words[2:]...)
	case "demoted":
		b.info = info("slave", "100", "a:1=100/0")
	case "also":
		b.info.Reply = b.info.Reply.(string) + strings.Join(words[1:], "\r\n") + "\r\n"
	case "hidden", "denied", "busy":
		b.info = Look{IsDenied: has("denied"), HasFailed: has("busy")}
	case "syncs":
		b.syncs = b.number(words[1])
	case "acknowledged":
		b.acknowledged = Look{IsDenied: true}
		if !has("refused") {
			b.acknowledged = Look{Reply: int64(b.number(words[1]))}
		}
	case "sentinels":
		b.witness = replicas.Witness{
			HasSentinels: true, SinceHeard: replicas.NeverHeard, LongestSilence: b.span(words[2]),
			IsFailingOver: has("failing-over"), IsAnyAwaited: has("awaited"),
		}
		if words[1] != "-" {
			b.witness.SinceHeard = b.span(words[1])
		}
		for _, word := range words {
			if count, isCount := strings.CutPrefix(word, "replicas="); isCount {
				b.witness.KnownReplicas = b.number(count)
			}
		}
	case "cluster-failed":
		b.witness = replicas.Witness{HaveReplicasFailed: true}
	case "greet":
		b.note(b.state.RecordGreeting(b.now, "\r\n"+strings.Join(words[1:], "\r\n")+"\r\n", b.look(All, b.now)))
	case "request":
		if due := b.state.TakeDueLook(b.now, false); due.Scope != NoLook {
			look := b.look(due.Scope, b.now)
			if due.HasStatistics {
				look.Statistics = fmt.Sprintf("# Commandstats\r\ncmdstat_psync:calls=%d,usec=9\r\n", b.syncs)
			}
			b.note(b.state.RecordLook(b.now, look))
		}
	case "look":
		age := b.span(append(words, "0")[1])
		b.note(b.state.RecordLook(b.now, b.look(Replication, b.now.Add(-age))))
	case "look-after":
		b.take("pass", words[1])
		b.take("look")
	case "connect":
		b.connected = b.now
	case "wait":
		b.wait(words[1], b.now, b.span(words[2]))
	case "earlier-wait":
		b.wait(words[1], b.now.Add(-b.span(words[2])), 0)
	case "distance":
		b.roundTrip = b.span(words[1])
	case "times":
		for range b.number(words[1]) {
			b.take(words[2:]...)
		}
	case "pass":
		b.now = b.now.Add(b.span(words[1]))
	case "expect":
		if got := b.answer(words[1]); got != words[2] {
			b.Fatalf("%q: got %s", words, got)
		}
	default:
		b.Fatalf("unknown step %q", words)
	}
}

func (b *bench) look(scope Scope, sent clock.Instant) Look {
	look := b.info
	if scope == Acknowledgements {
		look = b.acknowledged
	}
	look.Scope = scope
	look.Sent = sent
	return look
}

func (b *bench) wait(answer string, sent clock.Instant, took time.Duration) {
	wait, scope := b.state.NextWait(time.Second)
	count, err := strconv.Atoi(answer)
	wait.Count = count
	wait.IsRefused = err != nil
	wait.Sent = sent
	wait.Connected = b.connected
	wait.RoundTrip = b.roundTrip
	b.now = b.now.Add(took)
	var actions Actions
	b.verdict, actions = b.state.Judge(b.now, wait, b.look(scope, sent))
	b.note(actions)
}

func (b *bench) note(actions Actions) {
	noteIf := func(isSet bool, words *[]string, word string) {
		if isSet {
			*words = append(*words, word)
		}
	}
	noteIf(actions.Leave, &b.actions, "leave")
	noteIf(actions.CheckLeases, &b.actions, "check-leases")
	noteIf(actions.CheckAddress, &b.actions, "check-address")
	noteIf(actions.Refuse, &b.actions, "refuse")
	noteIf(actions.Refusal != eviction.None, &b.warnings, "evicting")
	warning := actions.Warning
	noteIf(warning.GaveUp != nil, &b.warnings, "gave-up-"+list(warning.GaveUp))
	noteIf(warning.IsStalled, &b.warnings, "stalled")
	noteIf(warning.HasNoWait, &b.warnings, "no-wait")
	noteIf(warning.HasUncountable, &b.warnings, "uncountable")
	noteIf(warning.IsSlow, &b.warnings, "slow")
}

func (b *bench) answer(question string) string {
	yesOrNo := map[bool]string{true: "yes", false: "no"}
	takeAll := func(words *[]string) string {
		defer func() { *words = nil }()
		return cmp.Or(strings.Join(*words, ","), "none")
	}
	standing := b.state.Standing()
	nextWait, _ := b.state.NextWait(time.Second)
	switch question {
	case "counted":
		return list(b.state.replicas.Counted())
	case "asks":
		return fmt.Sprint(nextWait.Asked)
	case "timeout":
		return fmt.Sprint(nextWait.Timeout.Milliseconds())
	case "verdict":
		return map[replicas.Verdict]string{replicas.Confirmed: "confirmed", replicas.Lagging: "lagging", replicas.InDoubt: "in-doubt"}[b.verdict]
	case "warnings":
		return takeAll(&b.warnings)
	case "actions":
		return takeAll(&b.actions)
	case "wait":
		return yesOrNo[standing.MustConfirm]
	case "former-primary":
		return yesOrNo[standing.MayHaveFormerPrimary]
	case "grace":
		return fmt.Sprint(time.Duration(max(0, standing.GraceEnd-b.now)).Milliseconds())
	case "locks":
		return yesOrNo[standing.Eviction.Pressure(b.now) == eviction.None]
	case "heartbeat-look":
		return yesOrNo[standing.LooksWithHeartbeats]
	case "look", "look-for-job":
		due := b.state.TakeDueLook(b.now, question == "look-for-job")
		word := map[Scope]string{NoLook: "no", All: "all", Replication: "replication", Acknowledgements: "acknowledgements"}[due.Scope]
		if due.HasStatistics {
			word += "+statistics"
		}
		return word
	default:
		return "an unknown question"
	}
}

func (b *bench) number(digits string) int {
	number, err := strconv.Atoi(digits)
	if err != nil {
		b.Fatal(err)
	}
	return number
}

func (b *bench) span(millis string) time.Duration {
	return time.Duration(b.number(millis)) * time.Millisecond
}

func info(role, offset string, followers ...string) Look {
	text := "# Replication\r\nrole:" + role + "\r\nslave_priority:100\r\n"
	for i, follower := range followers {
		state := map[bool]string{true: "send_bulk", false: "online"}[strings.HasSuffix(follower, "!")]
		words := strings.FieldsFunc(follower, func(letter rune) bool { return strings.ContainsRune(":=/!", letter) })
		text += fmt.Sprintf("slave%d:ip=%s,port=%s,state=%s,offset=%s,lag=%s\r\n", i, words[0], words[1], state, words[2], words[3])
	}
	return Look{Reply: text + "master_repl_offset:" + offset + "\r\n"}
}

func list(names []replicas.Name) string {
	var words []string
	for _, name := range names {
		switch name.IP {
		case "":
			words = append(words, "?")
		case wire.Unnamed:
			words = append(words, "unnamed")
		default:
			words = append(words, name.String())
		}
	}
	return cmp.Or(strings.Join(words, ","), "none")
}
