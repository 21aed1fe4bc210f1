package textutil

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/samber/lo"
)

// JoinIDs formats ids as "1, 2 and 3".
func JoinIDs(ids []int32) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = fmt.Sprint(id)
	}
	return JoinAnd(words)
}

// Brokers formats ids as "broker 1" or "brokers 1 and 2".
func Brokers(ids []int32) string {
	if len(ids) == 1 {
		return fmt.Sprintf("broker %d", ids[0])
	}
	return "brokers " + JoinIDs(ids)
}

// JoinAnd formats words as "a, b and c".
func JoinAnd(words []string) string {
	return english.WordSeries(words, "and")
}

// JoinFirst is like [JoinAnd], but abbreviates more than four names: "a, b, c and 7 more". It leaves out Kafka's
// internal topics first, whose names begin with two underscores and would otherwise sort before all applications.
func JoinFirst(names []string) string {
	const most = 3
	if len(names) <= most+1 {
		return JoinAnd(names)
	}

	internal, others := lo.FilterReject(names, func(name string, _ int) bool { return strings.HasPrefix(name, "__") })
	names = slices.Concat(others, internal)
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

// Count formats a quantity as "1 partition" or "3,750 records".
func Count[N int | int64](n N, unit string) string {
	return humanize.Comma(int64(n)) + " " + english.PluralWord(int(n), unit, unit+"s")
}
