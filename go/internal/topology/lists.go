package topology

import (
	"slices"
	"time"
)

// rank is a candidate's scores, with the most important first. Ranks are compared lexicographically.
type rank []int64

func oneIf(holds bool) int64 {
	if holds {
		return 1
	}
	return 0
}

// firstBest returns the first candidate with the highest rank. There must be a candidate.
func firstBest[T any](candidates []T, rankOf func(T) rank) T {
	best := candidates[0]
	bestRank := rankOf(best)
	for _, candidate := range candidates[1:] {
		if r := rankOf(candidate); slices.Compare(r, bestRank) > 0 {
			best = candidate
			bestRank = r
		}
	}
	return best
}

// lastBest is like firstBest, but the last candidate wins a tie. It is used where the Rust client does so, so that both
// choose alike.
func lastBest[T any](candidates []T, rankOf func(T) rank) T {
	reversed := slices.Clone(candidates)
	slices.Reverse(reversed)
	return firstBest(reversed, rankOf)
}

func filter[T any](all []T, keeps func(T) bool) []T {
	var kept []T
	for _, item := range all {
		if keeps(item) {
			kept = append(kept, item)
		}
	}
	return kept
}

func count[T any](all []T, counts func(T) bool) int { return len(filter(all, counts)) }

func every[T any](all []T, holds func(T) bool) bool { return count(all, holds) == len(all) }

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(item string) bool { return slices.Contains(b, item) })
}

// earliest returns the earlier of two times, where the zero time means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
