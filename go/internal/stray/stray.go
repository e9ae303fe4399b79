// Package stray finds characters that have strayed into a name from the file that it was read from.
//
// Windows ends lines with a carriage return, editors add a byte order mark, and docker --env-file keeps quotes that a
// shell removes. Two hosts then use different names, and both run. Such a name is refused and not trimmed, since
// trimming would move its locks while older clients hold them.
package stray

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// HasCharacters reports whether a prefix or the name of a period begins with a byte order mark, has white space at
// either end, or is enclosed in quotes. A binary name has none of these, since any of its bytes may look like one by
// chance.
func HasCharacters(name string) bool {
	if !utf8.ValidString(name) || strings.ContainsFunc(name, isBinary) {
		return false
	}
	return strings.HasPrefix(name, "\ufeff") || strings.TrimSpace(name) != name ||
		isEnclosed(name, `"`) || isEnclosed(name, "'")
}

func isBinary(letter rune) bool { return unicode.IsControl(letter) && !unicode.IsSpace(letter) }

func isEnclosed(name, quote string) bool {
	rest, begins := strings.CutPrefix(name, quote)
	return begins && strings.HasSuffix(rest, quote)
}
