package tenure

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// testing/quorum/README.md describes the scenarios, which the Rust engine runs too.
func TestQuorumScenarios(t *testing.T) {
	if _, err := os.Stat("../Cargo.toml"); err != nil {
		t.Skip("the scenarios are in the repository, and not in the Go module")
	}
	text, err := os.ReadFile("../testing/quorum/scenarios.txt")
	if err != nil {
		t.Fatal(err)
	}
	scenarios := strings.Split(string(text), "\nscenario ")[1:]
	if len(scenarios) == 0 {
		t.Fatal("testing/quorum has no scenarios")
	}
	for _, scenario := range scenarios {
		lines := strings.Split(strings.TrimSpace(scenario), "\n")
		for _, servers := range []int{3, 5} {
			for minority := range serverStates {
				t.Run(fmt.Sprint(lines[0], "/", servers, "/", minority), func(t *testing.T) {
					onQuorum(t, servers, func(w *quorumWorld) {
						s := newQuorumScenario(w, minority)
						for _, line := range lines[1:] {
							s.run(line)
						}
					})
				})
			}
		}
	}
}

type quorumScenario struct {
	*quorumWorld
	minority string
	// The world's sockets are symbolic links to these, and targets has the server of each link.
	realSockets []string
	targets     []int
	users       []quorumUser
	ttl         time.Duration
	// results are those of the latest calls.
	results []error
}

func newQuorumScenario(w *quorumWorld, minority string) *quorumScenario {
	w.useVirtualServerClock()
	s := &quorumScenario{quorumWorld: w, minority: minority, realSockets: slices.Clone(w.sockets), ttl: 30 * time.Second}
	for i := range w.sockets {
		w.sockets[i] += "-link"
		w.urls[i] += "-link"
	}
	s.moveAddresses([]int{0, 1, 2, 3, 4})
	return s
}

func (s *quorumScenario) run(line string) {
	s.Log(line)
	step, want, _ := strings.Cut(strings.TrimPrefix(line, "expect "), ": ")
	name, argument, _ := strings.Cut(step, " ")
	switch name {
	case "client":
		s.addClient(s.numbers(argument))
	case "addresses":
		s.moveAddresses(s.numbers(argument))
	case "ttl":
		s.ttl = s.seconds(argument)
	case "sleep":
		time.Sleep(s.seconds(argument))
	case "wipe":
		for server := range s.count(argument) {
			s.wipe(server)
		}
	case "occupy":
		for _, admin := range s.admins {
			s.ok(admin.Set(s.Context(), s.key, "theirs", time.Hour).Err())
		}
	case "tries":
		s.expectCalls(s.Context(), (*Lock).TryAcquire, want)
	case "waits":
		s.expectCalls(s.deadline(s.seconds(argument)), (*Lock).Acquire, want)
	case "reason":
		for _, err := range s.results {
			s.mentions(err, want)
		}
	default:
		s.Fatal("unknown step")
	}
}

func (s *quorumScenario) numbers(text string) (numbers []int) {
	for _, word := range strings.Fields(text) {
		number, err := strconv.Atoi(word)
		s.ok(err)
		numbers = append(numbers, number)
	}
	return numbers
}

func (s *quorumScenario) seconds(text string) time.Duration {
	return time.Duration(s.numbers(text)[0]) * time.Second
}

func (s *quorumScenario) count(name string) int {
	all := len(s.sockets)
	spare := 0
	if s.minority == "healthy" {
		spare = all / 2
	}
	count, isKnown := map[string]int{"all": all, "majority": all/2 + 1, "spare": spare, "spare+1": spare + 1}[name]
	s.check(isKnown, "unknown group of servers")
	return count
}

func (s *quorumScenario) addClient(delays []int) {
	// If a first login is cut, the client probes for TLS over a real socket, which would stop the virtual time.
	u := s.connectedUser()
	for address, n := range u.to {
		delay := delays[min(s.targets[address], len(delays)-1)]
		n.set(heldUpFor(time.Duration(delay) * time.Millisecond))
	}
	s.failMinority(u)
	guard, err := u.Lock("warm", Options{}).Acquire(s.deadline(5 * time.Second))
	s.ok(err)
	s.ok(guard.Release(s.Context()))
	time.Sleep(time.Second)
	s.users = append(s.users, u)
}

func (s *quorumScenario) failMinority(u quorumUser) {
	for address, n := range u.to {
		if s.targets[address] > len(u.to)/2 {
			serverStates[s.minority](n)
		}
	}
}

func (s *quorumScenario) moveAddresses(targets []int) {
	s.targets = targets
	for address, link := range s.sockets {
		s.ok(os.RemoveAll(link))
		s.ok(os.Symlink(s.realSockets[targets[address]], link))
	}
	for _, u := range s.users {
		for _, n := range u.to {
			n.set(nil)
			n.setDown(false)
		}
		s.failMinority(u)
	}
}

func (s *quorumScenario) expectCalls(ctx context.Context, call func(*Lock, context.Context) (*Guard, error), want string) {
	guards := make([]*Guard, len(s.users))
	s.results = concurrently(len(s.users), func(i int) (err error) {
		lock := s.users[i].Lock(s.key, Options{TTL: s.ttl, Label: fmt.Sprint("client", i)})
		guards[i], err = call(lock, ctx)
		return err
	})
	var found []string
	for i, err := range s.results {
		switch {
		case err == nil:
			s.ok(guards[i].Release(s.Context()))
			found = append(found, "acquired")
		case errors.Is(err, ErrBusy):
			found = append(found, "busy")
		default:
			s.check(errors.Is(err, ErrUnavailable), "got the error %v", err)
			found = append(found, "unavailable")
		}
	}
	slices.Sort(found)
	s.check(strings.Join(found, " ") == want, "got %v: %v", found, s.results)
	time.Sleep(time.Second)
}

// The Rust engine lacks this: it remembers the server of an address until another one answers there.
func TestServersVoteAfterMovingEvenIfAnOldAddressStaysSilent(t *testing.T) {
	for minority := range serverStates {
		t.Run(minority, func(t *testing.T) {
			onQuorum(t, 3, func(w *quorumWorld) {
				s := newQuorumScenario(w, minority)
				s.run("client 0")
				s.run("addresses 1 2 0")
				s.run("expect waits 5: acquired")
			})
		})
	}
}
