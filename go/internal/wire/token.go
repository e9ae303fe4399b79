package tenure

// The names and values that all clients of tenure agree on; see docs/wire-format.md.

import (
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"strings"
	"unicode/utf8"
)

// derivedKey names a key beside the lock, in the lock's slot.
func derivedKey(key, part string) string {
	if hasHashTag(key) {
		return key + ":tenure:" + part
	}
	return "{" + key + "}:tenure." + part
}

func hasHashTag(key string) bool {
	_, rest, _ := strings.Cut(key, "{")
	return strings.Index(rest, "}") > 0
}

// hashedPart is what a cluster or a proxy chooses the key's server by.
func hashedPart(key string) string {
	if hasHashTag(key) {
		_, key, _ = strings.Cut(key, "{")
		key, _, _ = strings.Cut(key, "}")
	}
	return key
}

// newReceiptKey names the key at which one commit leaves its outcome.
func newReceiptKey(key string) string { return derivedKey(key, "commit."+randomHex(16)) }

func isReserved(key string) bool {
	for _, separator := range []string{":tenure:", ":tenure."} {
		if strings.Contains(key, separator+"run.") || strings.Contains(key, separator+"commit.") {
			return true
		}
		for _, part := range []string{"fence", "queue", "shares"} {
			if strings.HasSuffix(key, separator+part) {
				return true
			}
		}
	}
	return key == "tenure:marker" || key == "tenure:{tenure:marker}:receipt"
}

// newToken returns the secret value of one acquisition.
func newToken(label string) string {
	var token strings.Builder
	token.WriteString(randomHex(secretDigits) + "@")
	for _, b := range []byte(label) {
		if b > ' ' && b <= '~' && b != '%' {
			token.WriteByte(b)
		} else {
			fmt.Fprintf(&token, "%%%02X", b)
		}
	}
	return token.String()
}

// newToken returns a token with the label and the terms of this lock.
func (l *Lock) newToken() string {
	label := l.options.Label
	token := newToken(label)
	for l.isShare() && len(token) > maxTokenBytes-maxTermsBytes {
		_, size := utf8.DecodeLastRuneInString(label)
		label = label[:len(label)-size]
		token = newToken(label)
	}
	return token + l.terms()
}

// terms is the end of a share's token, and empty for the exclusive lock.
func (l *Lock) terms() string {
	if !l.isShare() {
		return ""
	}
	return fmt.Sprintf("%%p%d/%d", l.share.permits, l.share.limit)
}

// coolingToken returns the value that keeps a lock until its minimum hold is over.
func coolingToken(label string) string {
	if long := label + ", cooling down"; len(long) <= maxLabelBytes {
		return newToken(long)
	}
	return newToken("cooling down")
}

func isToken(value string) bool {
	secret, _, hasLabel := strings.Cut(value, "@")
	return hasLabel && len(secret) == secretDigits && strings.Trim(secret, "0123456789abcdef") == ""
}

// parseToken reports whether a holder can have this token, and returns its terms.
func parseToken(token string) (terms share, isValid bool) {
	bare, written, isShare := strings.Cut(token, "%p")
	if isShare {
		terms.isSet = true
		_, err := fmt.Sscanf(written, "%d/%d", &terms.permits, &terms.limit)
		if err != nil || written != fmt.Sprintf("%d/%d", terms.permits, terms.limit) {
			return terms, false
		}
	}
	isPrintable := !strings.ContainsFunc(bare, func(r rune) bool { return r <= ' ' || r > '~' })
	return terms, isToken(bare) && isPrintable && len(bare) <= maxTokenBytes && !strings.HasPrefix(bare, noSecret)
}

// holderOf describes the value at a lock's key, without its secret.
func holderOf(value string) string {
	if !isToken(value) {
		return "a client of another library"
	}
	if value == sharedValue {
		return "readers or permit holders"
	}
	label, _, _ := strings.Cut(value[secretDigits+1:], "%p")
	if decoded, err := url.PathUnescape(label); err == nil {
		label = decoded
	}
	return fmt.Sprintf("%q", label)
}

// grantID is what the server of guarded data checks a lease by.
type grantID struct {
	key string
	// holder stands for the secret lock token in traces, logs and tables.
	holder       string
	fencingToken int64
}

func newGrantID(key, token string, fencingToken int64) grantID {
	digest := sha1.Sum([]byte(token))
	return grantID{key: key, holder: hex.EncodeToString(digest[:]), fencingToken: fencingToken}
}

// rowName stands for the key in tenure_fences, so that neither its length nor a collation matters.
func (g grantID) rowName() string {
	digest := sha256.Sum256([]byte(g.key))
	return hex.EncodeToString(digest[:])
}

// newChannel names the channel of a client's waiters. The ending is that of wire format 2.
func newChannel() string { return "tenure:" + randomHex(16) + ":2" }

func randomHex(digits int) string {
	random := make([]byte, digits/2)
	// It never returns an error.
	_, _ = rand.Read(random)
	return hex.EncodeToString(random)
}

const (
	secretDigits = 32
	// noSecret begins the values that the scripts write for no single holder.
	noSecret = "00000000000000000000000000000000"
	// sharedValue is at the key while readers or permit holders have the lock.
	sharedValue = noSecret + "@shared"
	// maxTokenBytes is the most that all releases can read.
	maxTokenBytes = secretDigits + len("@") + 3*maxLabelBytes
	maxTermsBytes = len("%p100/4294967295")
)
