package tenure

import (
	"cmp"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
)

const (
	prefixAdvice  = "a key's prefix may be missing"
	patternAdvice = "a pattern with a brace, such as ~{lock:*"
)

func TestAUserWithoutThePatternWithABraceIsToldOfIt(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.userWith(w.account("~order:* ~tenure:* &* +@all"), Options{TTL: ttl})
		_, err := u.lock.Acquire(w.deadline(ttl))
		w.fails(err, ErrUnavailable)
		w.mentions(err, patternAdvice)
		w.mentions(err, "adding one renames the lock")
	})
}

func TestAForgottenPrefixIsNamedUnderTheDocumentedPermissions(t *testing.T) {
	onOneServer(t, func(w *world) {
		login := w.account(w.documentedRules("app"))
		u := w.userWith(login, Options{TTL: ttl})
		_, err := u.Lock(strings.TrimPrefix(w.key, "order:"), Options{}).Acquire(w.deadline(ttl))
		w.fails(err, ErrUnavailable)
		w.mentions(err, prefixAdvice)

		err = w.hold(u.lock).Data().Read(w.Context(), "GET", "7").Err()
		w.fails(err, ErrInvalid)
		w.mentions(err, prefixAdvice)
	})
}

func TestOnlyTheRefusalOfAKeySuggestsAPrefix(t *testing.T) {
	for errorText, isOfKey := range map[string]bool{
		"NOPERM this user has no permissions to access one of the keys used as arguments":     true,
		"NOPERM No permissions to access a key":                                               true,
		"NOPERM User app has no permissions to access the 'stock' key":                        true,
		"NOPERM User app has no permissions to run the 'eval' command":                        false,
		"NOPERM this user has no permissions to access one of the channels used as arguments": false,
	} {
		onOneServer(t, func(w *world) {
			for _, err := range w.errorsAfter(errorText) {
				w.check(strings.Contains(err.Error(), prefixAdvice) == isOfKey, "%v", err)
				w.check(strings.Contains(err.Error(), patternAdvice) == isOfKey, "%v", err)
			}
		})
	}
}

func TestNoFullStopOfAServerPrecedesAdvice(t *testing.T) {
	for _, errorText := range []string{
		"WRONGPASS invalid username-password pair or user is disabled.",
		"NOREPLICAS Not enough good replicas to write.",
		"TRYAGAIN Later.",
		"NOPERM Denied.",
		"CROSSSLOT Two slots.",
		"ERR This Redis command is not allowed from script script: a8e0, on @user_script:1.",
		"ERR Words that no client knows.",
	} {
		onOneServer(t, func(w *world) {
			for _, err := range w.errorsAfter(errorText) {
				w.mentions(err, strings.TrimSuffix(errorText, "."))
				w.check(!strings.Contains(err.Error(), errorText), "%v", err)
			}
		})
	}
}

func TestAnErrorWithoutItsFullStopKeepsItsType(t *testing.T) {
	onOneServer(t, func(w *world) {
		for _, err := range w.errorsAfter("OOM command not allowed when used memory > 'maxmemory'.") {
			w.check(redis.IsOOMError(err), "go-redis does not know %v", err)
		}
	})
}

// errorsAfter returns the errors of an attempt and of a commit, at a server that refuses each script with this error text.
func (w *world) errorsAfter(errorText string) []error {
	s := w.seller()
	w.pretend(answering("eval", wire.Refusal(errorText)))
	defer w.pretend(nil)
	_, err := s.user.Lock(w.key+":other", Options{}).TryAcquire(w.Context())
	return []error{err, s.deduct()}
}

// Runs the cases of testing/replies, which Rust runs too. Its README has the format.

// refusedRequests is how many requests get the reply. A connection may resend one by itself, before any caller decides.
const refusedRequests = 3

type replyCase struct {
	reply            string
	isOnlyForEvalsha bool
	// expected has each result by the words before its colon.
	expected map[string]string
}

func TestTheErrorRepliesThatRustRunsToo(t *testing.T) {
	if _, err := os.Stat("../Cargo.toml"); err != nil {
		t.Skip("the cases are in the repository, and not in the Go module")
	}
	for _, c := range readReplyCases(t) {
		for caller, run := range map[string]func(*world) string{"waiter": c.waiter, "renewal": c.renewal, "commit": c.commit} {
			t.Run(c.reply+"/"+caller, func(t *testing.T) {
				onOneServer(t, func(w *world) {
					want := cmp.Or(c.expected[caller+" in Go"], c.expected[caller])
					got := run(w)
					w.check(got == want, "got %q, want %q", got, want)
				})
			})
		}
	}
}

func readReplyCases(t *testing.T) (cases []replyCase) {
	text, err := os.ReadFile("../testing/replies/cases.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		switch {
		case name == "" || name[0] == '#':
		case strings.HasPrefix(name, "reply"):
			cases = append(cases, replyCase{reply: value, isOnlyForEvalsha: name == "reply to EVALSHA", expected: map[string]string{}})
		default:
			cases[len(cases)-1].expected[name] = value
		}
	}
	if len(cases) == 0 {
		t.Fatal("testing/replies has no cases")
	}
	return cases
}

// refuse gives the reply to the next calls of the script. The test fails if there is none.
func (c replyCase) refuse(w *world, script *wire.Script) {
	var requests atomic.Int64
	w.Cleanup(func() { w.check(requests.Load() > 0, "nothing was refused") })
	w.pretend(func(_ string, sent command) any {
		if !sent.calls(script) || c.isOnlyForEvalsha && sent[0] != "evalsha" || requests.Add(1) > refusedRequests {
			return nil
		}
		return wire.Refusal(c.reply)
	})
}

func (c replyCase) waiter(w *world) string {
	lock := w.user().lock
	w.ok(w.hold(lock).Release(w.Context()))
	c.refuse(w, wire.AcquireScript)
	_, err := lock.Acquire(w.deadline(time.Minute))
	if err == nil {
		return "retries"
	}
	w.fails(err, ErrUnavailable)
	return "gives up"
}

func (c replyCase) renewal(w *world) string {
	guard := w.hold(w.user().lock)
	c.refuse(w, wire.RenewScript)
	time.Sleep(ttl + time.Second)
	if guard.Err() != nil {
		return "gives up"
	}
	return "retries"
}

func (c replyCase) commit(w *world) string {
	s := w.seller()
	w.ok(s.deduct())
	c.refuse(w, wire.GuardedScript)
	err := s.deduct()
	switch {
	case err == nil:
		return "retries"
	case errors.Is(err, ErrInvalid):
		return "invalid"
	case errors.Is(err, errNoAnswer):
		return "unwritten"
	case errors.Is(err, errMaybeApplied):
		return "unknown"
	default:
		return err.Error()
	}
}
