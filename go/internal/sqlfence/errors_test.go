package sqlfence

import (
	"errors"
	"os"
	"strings"
	"testing"
)

func TestTheSQLErrorsThatRustRunsToo(t *testing.T) {
	cases, err := os.ReadFile("../../../testing/replies/sql.txt")
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	for line := range strings.Lines(string(cases)) {
		wanted, text, isCase := strings.Cut(strings.TrimSpace(line), " | ")
		if !isCase || strings.HasPrefix(line, "#") {
			continue
		}
		count++
		advice := AdviceFor(errors.New(strings.ReplaceAll(text, `\n`, "\n")), "")
		if advice == "" {
			advice = "none"
		}
		if !strings.Contains(advice, wanted) {
			t.Errorf("the advice for %q is %q, not %q", text, advice, wanted)
		}
	}
	if count == 0 {
		t.Fatal("testing/replies/sql.txt has no cases")
	}
}
