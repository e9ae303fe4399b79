package stray

import "testing"

func TestTheRemainsOfAFileAreStray(t *testing.T) {
	for _, name := range []string{"a\r", "a\n", "a ", "\ta", "a\u00a0", "\ufeffa", `"a"`, "'a'", `""`, " "} {
		if !HasCharacters(name) {
			t.Errorf("%q is accepted", name)
		}
	}
}

func TestInnerSpacesUnpairedQuotesAndBinaryNamesAreNotStray(t *testing.T) {
	for _, name := range []string{"", "a b", "rock 'n'", `"`, `"a'`, "订单:", "\x00\x00\x00\r", " \xff "} {
		if HasCharacters(name) {
			t.Errorf("%q is refused", name)
		}
	}
}
