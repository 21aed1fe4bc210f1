// Package textutil formats lists, counts, shell commands and "did you mean" suggestions for messages.
package textutil

import (
	"fmt"

	"github.com/agnivade/levenshtein"
)

// maxDistance is the largest Levenshtein distance of a suggestion. At least a third of the word must also match.
const maxDistance = 2

// Nearest returns the known word that differs the least from word, and whether one is close.
func Nearest(word string, known []string) (string, bool) {
	best := ""
	distance := maxDistance + 1
	for _, k := range known {
		if d := levenshtein.ComputeDistance(word, k); d < distance && 3*d <= 2*len(word) {
			best = k
			distance = d
		}
	}
	return best, distance <= maxDistance
}

// DidYouMean returns `; did you mean "<prefix><match>"?`, or "" if no known word is close.
func DidYouMean(word, prefix string, known []string) string {
	if best, ok := Nearest(word, known); ok {
		return fmt.Sprintf("; did you mean %q?", prefix+best)
	}
	return ""
}
