package topology

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"example.com/tenure/internal/invariant"
)

func init() { invariant.IsChecked = true }

// step is a line of a case. testing/topology/README.md describes them.
type step struct {
	line int
	text string
}

func TestTheCasesThatRustRunsToo(t *testing.T) {
	const checkout = "../../.."
	if _, err := os.Stat(filepath.Join(checkout, "Cargo.toml")); err != nil {
		t.Skip("the cases are in the repository, and not in the Go module")
	}
	paths, _ := filepath.Glob(filepath.Join(checkout, "testing/topology/*.txt"))
	if len(paths) == 0 {
		t.Fatal("testing/topology has no cases")
	}
	for _, path := range paths {
		cases := readCases(t, path)
		for name, steps := range cases {
			t.Run(filepath.Base(path)+"/"+name, func(t *testing.T) {
				b := newBench(t)
				for _, s := range steps {
					b.step = s
					b.run(s.text)
				}
			})
		}
	}
}

func readCases(t *testing.T, path string) map[string][]step {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	cases := map[string][]step{}
	var name string
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		switch verb, rest, _ := strings.Cut(line, " "); {
		case line == "" || verb == "#":
		case verb == "case" && cases[rest] == nil:
			name = rest
		case verb == "after" && cases[rest] != nil:
			cases[name] = append(cases[name], cases[rest]...)
		default:
			cases[name] = append(cases[name], step{line: i + 1, text: line})
		}
	}
	return cases
}
