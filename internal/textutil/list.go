package textutil

import (
	"fmt"
	"strings"
)

// JoinIDs writes ids for people: "1, 2 and 3".
func JoinIDs(ids []int32) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = fmt.Sprint(id)
	}
	return JoinAnd(words)
}

// Brokers names brokers for people: "broker 1", "brokers 1 and 2".
func Brokers(ids []int32) string {
	if len(ids) == 1 {
		return fmt.Sprintf("broker %d", ids[0])
	}
	return "brokers " + JoinIDs(ids)
}

// JoinAnd joins words for people: "a, b and c".
func JoinAnd(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:len(words)-1], ", ") + " and " + words[len(words)-1]
}

// JoinFirst names the first few of many.
func JoinFirst(names []string) string {
	const most = 3
	if len(names) <= most+1 {
		return JoinAnd(names)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

// Count writes a number with separators and its unit: "1 partition", "3,750 records".
func Count[N int | int64](n N, unit string) string {
	digits := fmt.Sprint(n)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	if n != 1 {
		unit += "s"
	}
	return digits + " " + unit
}
