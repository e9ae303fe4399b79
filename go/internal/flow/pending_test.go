package flow

import (
	"testing"

	"example.com/tenure/internal/invariant"
)

func init() { invariant.IsChecked = true }

func TestATryAwaitsTheOldestReleaseThatHasNotEnded(t *testing.T) {
	pending := PendingReleases{byKey: map[string][]*PendingRelease{}}
	first, second, third := pending.Begin("k"), pending.Begin("k"), pending.Begin("k")
	pending.End(second)
	for _, wanted := range []*PendingRelease{first, third} {
		oldest, _ := pending.oldest("k")
		if oldest != wanted {
			t.Fatalf("it awaits release %d, and not %d", oldest.number, wanted.number)
		}
		pending.End(oldest)
		<-oldest.done
	}
	if len(pending.byKey) > 0 {
		t.Errorf("it remembers %v", pending.byKey)
	}
}
