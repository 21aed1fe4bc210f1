// Package textutil finds the word that somebody meant.
package textutil

import "fmt"

// maxDistance is how many letters may be wrong. A third of the word must be right in any case.
const maxDistance = 2

// Nearest returns the known word that differs the least from word, and whether one is close.
func Nearest(word string, known []string) (string, bool) {
	best, distance := "", maxDistance+1
	for _, k := range known {
		if d := Distance([]rune(word), []rune(k)); d < distance && 3*d <= 2*len(word) {
			best, distance = k, d
		}
	}
	return best, distance <= maxDistance
}

// DidYouMean returns `; did you mean "…"?`, or nothing when no known word is close. Each is written with the prefix.
func DidYouMean(word, prefix string, known []string) string {
	if best, close := Nearest(word, known); close {
		return fmt.Sprintf("; did you mean %q?", prefix+best)
	}
	return ""
}

// Distance returns how many letters have to be inserted, removed or replaced to get from a to b.
func Distance(a, b []rune) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			change := diagonal
			if a[i] != b[j] {
				change++
			}
			diagonal = row[j+1]
			row[j+1] = min(change, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
