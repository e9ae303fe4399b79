package topology

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/tenure/internal/replicas"
	"example.com/tenure/internal/wire"
)

// bench stands in for the driver, and runs the steps of a case.
type bench struct {
	t       *testing.T
	step    step
	view    *View
	now     time.Time
	isInUse bool

	open []openQuestion
	sent int
	// subscribed has the hosts whose connection has been asked for the primary.
	subscribed map[string]bool
	// habits has the event with which a host always answers.
	habits  map[string]string
	reports []string
}

type openQuestion struct {
	Ask
	host      string
	timeoutAt time.Time
}

func newBench(t *testing.T) *bench {
	return &bench{t: t, now: time.Unix(1000, 0), isInUse: true, subscribed: map[string]bool{}, habits: map[string]string{}}
}

func (b *bench) fail(format string, args ...any) {
	b.t.Fatalf("line %d, %q: %s", b.step.line, b.step.text, fmt.Sprintf(format, args...))
}

func (b *bench) run(text string) {
	if hosts, event, isEvent := strings.Cut(text, ": "); isEvent {
		hosts, isHabit := strings.CutPrefix(hosts, "always ")
		for host := range strings.FieldsSeq(hosts) {
			if isHabit {
				b.habits[host] = event
			} else {
				b.tell(host, event)
			}
			b.advance()
		}
		return
	}
	switch verb, rest, _ := strings.Cut(text, " "); verb {
	case "cluster":
		b.view = OfCluster(b.now, addressesOf(rest))
	case "sentinels":
		b.view = OfSentinels(b.now, addressesOf(rest))
	case "release":
		b.isInUse = false
	case "request":
		b.view.NoteRequest(b.now)
		if b.view.HoldsRequests() != (rest == "waits") {
			b.fail("it does not")
		}
	case "refresh":
		b.view.Refresh()
	case "pass":
		b.pass(b.number(rest))
	case "struggle":
		for range b.number(rest) / 50 {
			b.view.NoteRequest(b.now)
			b.view.Refresh()
			b.advance()
			b.pass(50)
		}
	case "stall":
		b.now = b.now.Add(time.Duration(b.number(rest)) * time.Millisecond)
		return
	case "expect":
		b.expect(rest)
		return
	default:
		b.fail("unknown step")
	}
	b.advance()
}

// advance carries out the view's actions, and gives the answers that are due.
func (b *bench) advance() {
	for {
		for _, action := range b.view.Advance(b.now, b.isInUse) {
			b.carryOut(action)
		}
		if next := b.view.NextDeadline(); !next.IsZero() && !next.After(b.now) {
			b.fail("the driver would spin")
		}
		i := slices.IndexFunc(b.open, func(q openQuestion) bool {
			habit := b.habits[q.host]
			return habit != "" && (habit != "silent" || !b.now.Before(q.timeoutAt))
		})
		if i < 0 {
			return
		}
		b.tell(b.open[i].host, b.habits[b.open[i].host])
	}
}

func (b *bench) carryOut(action Action) {
	switch action := action.(type) {
	case Ask:
		host := hostOf(action.Source)
		if _, isOpen := b.takeQuestion(host); isOpen {
			b.fail("%s has two questions at once", host)
		}
		b.open = append(b.open, openQuestion{Ask: action, host: host, timeoutAt: b.now.Add(2 * time.Second)})
		b.sent++
	case Close:
		b.takeQuestion(hostOf(action.Source))
		delete(b.subscribed, hostOf(action.Source))
	case Report:
		switch {
		case action.Err == nil:
			b.reports = append(b.reports, hostOf(action.Found.Owner(0)))
		case action.Err.Error() == "no-permission" || action.Err.Error() == "wrong-address":
			b.reports = append(b.reports, action.Err.Error())
		default:
			b.reports = append(b.reports, "unavailable")
		}
	}
}

func (b *bench) takeQuestion(host string) (Question, bool) {
	i := slices.IndexFunc(b.open, func(q openQuestion) bool { return q.host == host })
	if i < 0 {
		return 0, false
	}
	question := b.open[i].Question
	b.open = slices.Delete(b.open, i, i+1)
	return question, true
}

func (b *bench) pass(ms int) {
	end := b.now.Add(time.Duration(ms) * time.Millisecond)
	for b.now.Before(end) {
		next := earliest(b.view.NextDeadline(), end)
		for _, q := range b.open {
			if b.habits[q.host] == "silent" {
				next = earliest(next, q.timeoutAt)
			}
		}
		b.now = next
		b.advance()
	}
}

func (b *bench) tell(host, text string) {
	event := b.event(host, strings.Fields(text))
	switch event.(type) {
	case Closed, Failure:
		delete(b.subscribed, host)
	}
	b.view.Handle(b.now, addressOf(host), event)
}

func (b *bench) event(host string, words []string) Event {
	question, isOpen := b.takeQuestion(host)
	kind, rest := words[0], words[1:]
	if isOpen == (kind == "closes" || kind == "announces") {
		b.fail("that does not fit whether %s has an open question", host)
	}
	switch {
	case kind == "closes":
		return Closed{}
	case kind == "announces":
		return Switched{}
	case kind == "silent":
		return Failure{Err: errors.New("timeout")}
	case kind == "fails":
		return Failure{Err: errors.New(rest[0]), IsPermanent: rest[0] != "unreachable", IsWrongAddress: rest[0] == "wrong-address"}
	case question == AskHello:
		return Hello{}
	case question == AskStanding && (kind != "standing" || rest[0] == "hidden"):
		return Standing{}
	case question == AskStanding:
		return Standing{IsShown: true, IsOK: rest[0] == "ok", Epoch: int64(b.number(rest[1]))}
	case question == AskSlots && kind == "map":
		return NewSlotMap([]wire.SlotRange{{Last: wire.SlotCount - 1, Nodes: nodesOf(rest)}})
	case question == AskSlots && kind == "half-map":
		return NewSlotMap([]wire.SlotRange{{Last: wire.SlotCount/2 - 1, Nodes: nodesOf(rest)}})
	case question != AskSlots && kind == "primary":
		return b.sentinelReply(host, question, rest[0], rest[1:])
	}
	b.fail("that is no answer to the question for %s", host)
	return nil
}

func (b *bench) sentinelReply(host string, question Question, primary string, options []string) Event {
	reply := Primary{Opinion: Opinion{Epoch: 1, Address: addressOf(primary)}, Health: wire.Up, RunID: primary}
	names := filter([]string{"a", "b", "c"}, func(name string) bool { return name != host })
	var peers Peers
	for _, option := range options {
		switch name, value, _ := strings.Cut(option, "="); {
		case name == "epoch":
			reply.Epoch = int64(b.number(value))
		case option == "health=down":
			reply.Health = wire.Down
		case option == "health=disconnected":
			reply.Health = wire.Disconnected
		case name == "silence":
			reply.Hearing.IsShown = true
			reply.Hearing.Silence = time.Duration(b.number(value)) * time.Millisecond
		case option == "failing-over":
			reply.Hearing.IsFailingOver = true
		case name == "replicas":
			reply.Hearing.Replicas = b.number(value)
		case option == "peers=hidden":
			peers.AreHidden = true
			names = nil
		case name == "peers":
			names = strings.Fields(strings.ReplaceAll(value, ",", " "))
		default:
			b.fail("unknown option %s", option)
		}
	}
	for _, node := range nodesOf(names) {
		peers.Listed = append(peers.Listed, wire.Monitored{Address: node.Address, ID: node.ID, Health: wire.Up})
	}
	if question == AskPeers {
		return peers
	}
	reply.IsNewConnection = !b.subscribed[host]
	b.subscribed[host] = true
	if reply.IsNewConnection || question == AskPrimaryAndPeers {
		reply.Peers = &peers
	}
	return reply
}

func (b *bench) expect(text string) {
	what, want, _ := strings.Cut(text, " ")
	var got []string
	switch what {
	case "asked", "urgent":
		for _, q := range b.open {
			if what == "asked" || q.ReconnectAfter != 0 {
				got = append(got, q.host)
			}
		}
	case "questions":
		for _, q := range b.open {
			got = append(got, questionNames[q.Question])
		}
	case "sent":
		got = []string{strconv.Itoa(b.sent)}
		b.sent = 0
	case "reports":
		got = b.reports
		b.reports = nil
	case "primary":
		if latest := b.view.Latest(); latest != nil {
			got = []string{hostOf(latest.Owner(0))}
		}
	case "proof":
		var host string
		host, want, _ = strings.Cut(want, " ")
		proof := b.view.RequiredProof(addressOf(host))
		got = append(proof.NodeIDs, strings.Fields(proof.RunID)...)
	case "witness":
		var host string
		host, want, _ = strings.Cut(want, " ")
		got = wordsOf(b.view.WitnessOf(b.now, addressOf(host)))
	default:
		b.fail("unknown expectation")
	}
	if shown := cmp.Or(strings.Join(got, " "), "nothing"); shown != want {
		b.fail("got %s", shown)
	}
}

func wordsOf(witness replicas.Witness) []string {
	var words []string
	if witness.HaveReplicasFailed {
		words = append(words, "replicas-failed")
	}
	if witness.HasSentinels {
		heard := "never"
		if witness.SinceHeard != replicas.NeverHeard {
			heard = strconv.FormatInt(witness.SinceHeard.Milliseconds(), 10)
		}
		words = append(words, fmt.Sprintf("heard=%s silence=%d", heard, witness.LongestSilence.Milliseconds()))
	}
	if witness.IsFailingOver {
		words = append(words, "failing-over")
	}
	if witness.KnownReplicas > 0 {
		words = append(words, fmt.Sprint("replicas=", witness.KnownReplicas))
	}
	if witness.KnownReplicas > 0 && witness.IsAnyAwaited {
		words = append(words, "awaited")
	}
	return words
}

func (b *bench) number(text string) int {
	number, err := strconv.Atoi(text)
	if err != nil {
		b.fail("%v", err)
	}
	return number
}

var questionNames = map[Question]string{
	AskHello: "hello", AskSlots: "slots", AskStanding: "standing",
	AskPrimary: "primary", AskPrimaryAndPeers: "primary+peers", AskPeers: "peers",
}

func nodesOf(names []string) []wire.Node {
	var nodes []wire.Node
	for _, name := range names {
		host, id, hasID := strings.Cut(name, "/")
		if !hasID {
			id = host
		}
		nodes = append(nodes, wire.Node{Address: addressOf(host), ID: id})
	}
	return nodes
}

func addressesOf(hosts string) []string {
	var addresses []string
	for host := range strings.FieldsSeq(hosts) {
		addresses = append(addresses, addressOf(host))
	}
	return addresses
}

func addressOf(host string) string { return host + ":1" }
func hostOf(address string) string { return strings.TrimSuffix(address, ":1") }
