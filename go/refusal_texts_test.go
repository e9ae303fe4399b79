package tenure

import (
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
)

const prefixAdvice = "a key's prefix may be missing"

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
