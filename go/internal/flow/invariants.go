package flow

import "example.com/tenure/internal/invariant"

// checkState checks what holds for a key's releases after any transition. The caller holds p.mu.
func (p *PendingReleases) checkState(key string) {
	releases, isListed := p.byKey[key]
	if !isListed {
		return
	}
	invariant.Check(len(releases) > 0, "a key without pending releases is forgotten")
	invariant.Check(!releases[0].hasEnded, "the first release of a key has not ended")
	invariant.Check(releases[0].number <= releases[len(releases)-1].number, "the oldest release of a key comes first")
}
