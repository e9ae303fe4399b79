package tenure

// The calls of the Lua scripts. The head of each file in crates/core/src/script lists its arguments
// and replies.

import (
	"context"
	"embed"
	"fmt"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

//go:embed scripts/*.lua
var scriptFiles embed.FS

var (
	acquireScript = embedded("acquire", "granted")
	renewScript   = embedded("renew", "")
	releaseScript = embedded("release", "released")
	resumeScript  = embedded("resume", "")

	shareAcquireScript = embedded("share_acquire", "")
	shareRenewScript   = embedded("share_renew", "")
	shareReleaseScript = embedded("share_release", "")
	shareResumeScript  = embedded("share_resume", "")
)

type script struct {
	text, hash string
	// usual is the kind of reply that the script shortens to one string.
	usual string
}

func embedded(name, usual string) script {
	text, err := scriptFiles.ReadFile("scripts/" + name + ".lua")
	if err != nil {
		panic(err)
	}
	return newScript(string(text), usual)
}

func newScript(text, usual string) script {
	return script{text: text, hash: redis.NewScript(text).Hash(), usual: usual}
}

// reply has the fields of a script's answer that follow the request number. The first is its kind.
type reply []string

func (r reply) text(i int) string {
	if i < 0 || i >= len(r) {
		return ""
	}
	return r[i]
}

// number is zero if the field is none.
func (r reply) number(i int) int64 {
	number, _ := strconv.ParseInt(r.text(i), 10, 64)
	return number
}

func (r reply) unexpected() error {
	if r.text(0) == "error" {
		return fmt.Errorf("the server has refused it: %.200q", r.text(1))
	}
	return fmt.Errorf("the reply has the unknown kind %.20q", r.text(0))
}

// unusableValue explains the reply "fault".
func unusableValue(key string) error {
	return fmt.Errorf("%.200q holds a value that tenure cannot use; find out what wrote it, and move it", key)
}

// place is what a waiter tells the script about itself. It is empty for a single attempt.
type place struct {
	entry, ticket, suspect string
}

// choose returns the script for this kind of lock, and its keys.
func (l *Lock) choose(exclusive, shared script) (script, []string) {
	if l.isShare() {
		return shared, []string{l.key, l.fence, l.queue, derivedKey(l.key, "shares")}
	}
	return exclusive, []string{l.key, l.fence, l.queue}
}

func (l *Lock) acquireRequest(token string, place place) *request {
	ttl := l.options.TTL
	args := []string{token, millis(ttl), millis(ttl + fenceRetention), place.entry, "", "",
		place.ticket, "", place.suspect, ""}
	// A new connection takes several round trips.
	limit := max(requestLimit(ttl), 500*time.Millisecond)
	s, keys := l.choose(acquireScript, shareAcquireScript)
	return &request{script: s, keys: keys, args: args, limit: limit, proveAt: 9}
}

func (l *Lock) sendResume(ctx context.Context, token string) (reply, error) {
	s, keys := l.choose(resumeScript, shareResumeScript)
	args := []string{token, millis(l.options.TTL), millis(fenceRetention), ""}
	return l.client.run(ctx, &request{script: s, keys: keys, args: args, limit: maxLimit, proveAt: 3})
}

func (l *Lock) sendRenew(ctx context.Context, limit time.Duration, token string, ttl time.Duration, withFence bool) (reply, error) {
	s, keys := l.choose(renewScript, shareRenewScript)
	var args []string
	switch {
	case l.isShare():
		args = []string{millis(fenceRetention), token, millis(ttl)}
	case withFence:
		keys = keys[:2]
		args = []string{"1", millis(ttl), millis(ttl + fenceRetention), token}
	default:
		keys = keys[:1]
		args = []string{"1", millis(ttl), "", token}
	}
	return l.client.run(ctx, &request{script: s, keys: keys, args: args, lane: renewals, limit: limit})
}

func (l *Lock) sendRelease(ctx context.Context, r *release) (reply, error) {
	var tombstone, cooling, coolingMillis string
	if r.leavesTombstone {
		tombstone = "1"
	}
	if r.cooling != "" {
		if left := until(r.keepUntil); left > 0 {
			cooling = r.cooling
			coolingMillis = millis(left + time.Millisecond)
		}
	}
	args := []string{r.token, "", "", "", tombstone, cooling, coolingMillis, r.entry}
	s, keys := l.choose(releaseScript, shareReleaseScript)
	return l.client.run(ctx, &request{script: s, keys: keys, args: args, lane: releases, limit: maxLimit})
}

func millis(span time.Duration) string { return strconv.FormatInt(span.Milliseconds(), 10) }

// requestLimit leaves time for further renewals after one that is not answered.
func requestLimit(ttl time.Duration) time.Duration {
	return min(max(ttl/4, 50*time.Millisecond), maxLimit)
}

const (
	// maxLimit is more than any healthy server takes for a script.
	maxLimit = 2 * time.Second
	// fenceRetention is how long the last fencing token outlives its lock, as in the other clients.
	fenceRetention = 10 * time.Minute
)
