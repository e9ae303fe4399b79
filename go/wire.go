package tenure

// The names and values that all clients of tenure agree on; see docs/wire-format.md.

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/url"
	"strings"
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

func isReserved(key string) bool {
	for _, separator := range []string{":tenure:", ":tenure."} {
		if strings.Contains(key, separator+"run.") {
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

// holderOf describes the value at a lock's key, without its secret.
func holderOf(value string) string {
	if !isToken(value) {
		return "a client of another library"
	}
	label := value[secretDigits+1:]
	if decoded, err := url.PathUnescape(label); err == nil {
		label = decoded
	}
	return fmt.Sprintf("%q", label)
}

// newChannel names the channel of a client's waiters. The ending is that of wire format 2.
func newChannel() string { return "tenure:" + randomHex(16) + ":2" }

func randomHex(digits int) string {
	random := make([]byte, digits/2)
	// It never returns an error.
	_, _ = rand.Read(random)
	return hex.EncodeToString(random)
}

const secretDigits = 32
