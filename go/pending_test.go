package tenure

import "testing"

func TestATryAwaitsTheOldestReleaseThatHasNotEnded(t *testing.T) {
	pending := pendingReleases{byKey: map[string][]*pendingRelease{}}
	first, second, third := pending.begin("k"), pending.begin("k"), pending.begin("k")
	pending.end(second)
	for _, wanted := range []*pendingRelease{first, third} {
		oldest, _ := pending.oldest("k")
		if oldest != wanted {
			t.Fatalf("it awaits release %d, and not %d", oldest.number, wanted.number)
		}
		pending.end(oldest)
		<-oldest.done
	}
	if len(pending.byKey) > 0 {
		t.Errorf("it remembers %v", pending.byKey)
	}
}
