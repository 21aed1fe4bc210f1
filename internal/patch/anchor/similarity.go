package anchor

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/agnivade/levenshtein"
)

const (
	// minCandidateSimilarity is the minimum similarity for a line to be suggested when an anchor does not match.
	minCandidateSimilarity = 0.3
	// maxCandidates limits the similar lines in a mismatch.
	maxCandidates = 3
	// maxCompared limits the runes that are compared, because the Levenshtein distance takes quadratic time.
	maxCompared = 200
)

// Nearest returns up to three locations in trimmed[lo:hi] that are most similar to the anchor, best first. keep
// filters them by the 0-based index of their first line.
func (l Lines) Nearest(trimmed []string, lo, hi int, keep func(at int) bool) []Candidate {
	if len(l) == 0 {
		return nil
	}

	var candidates []Candidate
	for i := lo; i+len(l) <= hi; i++ {
		if !keep(i) {
			continue
		}
		if score := l.meanSimilarity(trimmed[i:]); score >= minCandidateSimilarity {
			candidates = append(candidates, Candidate{Line: i + 1, Similarity: score, Excerpt: Excerpt(trimmed[i])})
		}
	}

	slices.SortStableFunc(candidates, func(a, b Candidate) int { return cmp.Compare(b.Similarity, a.Similarity) })
	return candidates[:min(len(candidates), maxCandidates)]
}

// meanSimilarity returns the average similarity between the anchor's lines and the leading lines of trimmed. A comment
// line scores 0 against an anchor line that is code.
func (l Lines) meanSimilarity(trimmed []string) float64 {
	sum := 0.0
	for i, anchor := range l {
		line := trimmed[i]
		if isComment(line) && !isComment(anchor) {
			continue
		}
		sum += max(similarity(anchor, line), similarity(withoutModifiers(anchor), withoutModifiers(line)))
	}
	return sum / float64(len(l))
}

var modifiers = regexp.MustCompile(
	`^(?:(?:public|private|protected|static|final|abstract|override|implicit|lazy|sealed|synchronized)(?:\[\w+\])? )+`)

// withoutModifiers strips the modifiers of a declaration, which upstream changes often.
func withoutModifiers(line string) string { return modifiers.ReplaceAllString(line, "") }

// similarity compares an anchor with the beginning of a line. It ranges from 0 to 1.
func similarity(anchor, line string) float64 {
	want := firstRunes(anchor, maxCompared)
	have := firstRunes(line, len(want))
	if len(want) == 0 || len(have)*3 < len(want) {
		return 0
	}
	distance := levenshtein.ComputeDistance(string(want), string(have))
	return 1 - float64(distance)/float64(len(want))
}

func firstRunes(text string, n int) []rune {
	runes := []rune(text)
	return runes[:min(len(runes), n)]
}
