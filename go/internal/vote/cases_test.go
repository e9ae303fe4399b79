package vote

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"example.com/tenure/internal/invariant"
)

func init() { invariant.IsChecked = true }

// testing/quorum/README.md describes the cases.
func TestQuorumCases(t *testing.T) {
	const checkout = "../../.."
	if _, err := os.Stat(filepath.Join(checkout, "Cargo.toml")); err != nil {
		t.Skip("the cases are in the repository, and not in the Go module")
	}
	text, err := os.ReadFile(filepath.Join(checkout, "testing/quorum/cases.txt"))
	if err != nil {
		t.Fatal(err)
	}
	cases := strings.Split("\n"+string(text), "\ncase ")[1:]
	if len(cases) == 0 {
		t.Fatal("testing/quorum has no cases")
	}
	for _, one := range cases {
		lines := strings.Split(one, "\n")
		t.Run(lines[0], func(t *testing.T) {
			c := newClient(t, 3)
			for _, line := range lines[1:] {
				c.run(strings.TrimSpace(line))
			}
		})
	}
}

// client runs one case.
type client struct {
	*testing.T
	servers   int
	attempt   *Attempt
	placement Placement
	renewals  map[string]Moment
}

func newClient(t *testing.T, servers int) client {
	return client{T: t, servers: servers, attempt: NewAttempt(servers), placement: NewPlacement(servers), renewals: map[string]Moment{}}
}

func (c *client) run(line string) {
	if line == "" || line[0] == '#' {
		return
	}
	step, want, _ := strings.Cut(line, ": ")
	words := strings.Fields(step)
	switch args := words[1:]; words[0] {
	case "servers":
		*c = newClient(c.T, c.index(args[0]))
	case "votes":
		for server, word := range args {
			state, token := c.answer(word)
			c.attempt.Vote(server, state, token)
		}
	case "vote":
		state, token := c.answer(args[1])
		c.attempt.Vote(c.index(args[0]), state, token)
	case "grace-ends":
		if !c.attempt.IsInGrace() {
			c.Fatal("the attempt waits for no equal token")
		}
		c.attempt.EndGrace()
	case "confirmed":
		state, token := c.answer(args[1])
		c.attempt.Confirmed(c.index(args[0]), state, token)
	case "granted":
		for _, server := range args {
			c.placement.Voted(c.index(server))
		}
	case "repaired":
		c.placement.Report(c.index(args[0]), Ours)
	case "send":
		c.renewals[args[0]] = c.placement.Now()
	case "prove":
		c.placement.Prove(c.renewals[args[0]])
	case "expect":
		if got := c.conclude(args[0], args[1:]); got != want {
			c.Fatalf("%s, but got %s", line, got)
		}
	default:
		c.Fatalf("unknown step: %s", line)
	}
}

func (c *client) conclude(subject string, args []string) string {
	switch subject {
	case "outcome":
		if c.attempt.Outcome == Ours {
			return fmt.Sprint(c.attempt.FencingToken)
		}
		return stateNames[c.attempt.Outcome]
	case "confirmations":
		var servers []string
		for server := c.attempt.NextToConfirm(); server >= 0; server = c.attempt.NextToConfirm() {
			servers = append(servers, strconv.Itoa(server))
		}
		if servers == nil {
			return "none"
		}
		return fmt.Sprintf("%d at %s", c.attempt.FencingToken, strings.Join(servers, " "))
	case "proposal":
		var seen int64
		if args[0] != "none" {
			seen = c.number(args[0])
		}
		return fmt.Sprint(Proposal(seen, c.number(args[1])))
	case "verdict":
		majority := Majority{Servers: c.servers}
		for _, word := range args {
			state, _ := c.answer(word)
			majority.Add(state)
		}
		return stateNames[majority.Verdict()]
	case "renewed":
		state, _ := c.answer(args[1])
		return stateNames[c.placement.Report(c.index(args[0]), state)]
	default:
		return "an unknown expectation"
	}
}

func (c *client) answer(word string) (_ State, token int64) {
	if state := slices.Index(stateNames, word); state >= 0 {
		return State(state), 0
	}
	return Ours, c.number(word)
}

func (c *client) index(word string) int { return int(c.number(word)) }

func (c *client) number(word string) int64 {
	number, err := strconv.ParseInt(word, 10, 64)
	if err != nil {
		c.Fatal(err)
	}
	return number
}

var stateNames = []string{Pending: "pending", Ours: "ours", Gone: "gone", Taken: "taken", Unknown: "unknown"}
