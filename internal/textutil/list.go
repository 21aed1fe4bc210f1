package textutil

import (
	"fmt"
	"regexp"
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
func Brokers(ids []int32) string { return Nodes("broker", ids) }

// Nodes formats ids as "observer 4" or "observers 4 and 5".
func Nodes(role string, ids []int32) string {
	if len(ids) != 1 {
		role += "s"
	}
	return role + " " + JoinIDs(ids)
}

// JoinAnd formats words as "a, b and c".
func JoinAnd(words []string) string {
	return english.WordSeries(words, "and")
}

// InternalTopics lists the topics in which the brokers keep their own state.
var InternalTopics = []string{
	"__consumer_offsets", "__transaction_state", "__share_group_state", "__remote_log_metadata",
}

// IsInternal reports whether topic is one of [InternalTopics]. It does not test for the prefix "__", because
// applications may use that prefix too.
func IsInternal(topic string) bool { return slices.Contains(InternalTopics, topic) }

var partitionName = regexp.MustCompile(`^(.+)-\d+$`)

// IsInternalPartition reports whether name, in the form TOPIC-NUMBER, is a partition of an internal topic.
func IsInternalPartition(name string) bool {
	match := partitionName.FindStringSubmatch(name)
	return match != nil && IsInternal(match[1])
}

// ApplicationsFirst orders topic or partition names by their number of leading underscores. Application topics come
// first, then infrastructure topics such as _schemas, and then Kafka's internal topics. Use it with a stable sort.
func ApplicationsFirst(a, b string) int {
	underscores := func(name string) int { return len(name) - len(strings.TrimLeft(name, "_")) }
	return underscores(a) - underscores(b)
}

// JoinFirst is like [JoinAnd], but abbreviates more than four names to about half a line: "a, b, c and 7 more". Kafka's
// internal topics come last, and their partitions are only counted: "orders-0 and 50 internal partitions".
func JoinFirst(names []string) string {
	const (
		most     = 3
		halfLine = 40
	)

	internal, applications := lo.FilterReject(names, func(name string, _ int) bool {
		return IsInternal(name) || IsInternalPartition(name)
	})
	if len(internal) > 1 && lo.EveryBy(internal, IsInternalPartition) {
		internal = []string{Count(len(internal), "internal partition")}
	}

	slices.SortStableFunc(applications, ApplicationsFirst)
	ordered := slices.Concat(applications, internal)
	if len(ordered) <= most+1 {
		return JoinAnd(ordered)
	}

	shown := ordered[:most]
	for len(shown) > 1 && len(strings.Join(shown, ", ")) > halfLine {
		shown = shown[:len(shown)-1]
	}
	return fmt.Sprintf("%s and %s more", strings.Join(shown, ", "), humanize.Comma(int64(len(names)-len(shown))))
}

// Shorten replaces the middle of a name with "…", so that the name is at most width columns wide. It keeps both ends,
// because topic names often differ only in a prefix or suffix. The width must be positive.
func Shorten(name string, width int) string {
	letters := []rune(name)
	if len(letters) <= width {
		return name
	}

	tail := width / 2
	return string(letters[:width-tail-1]) + "…" + string(letters[len(letters)-tail:])
}

// Count formats a quantity as "1 partition" or "3,750 records".
func Count[N int | int64](n N, unit string) string {
	return humanize.Comma(int64(n)) + " " + english.PluralWord(int(n), unit, unit+"s")
}
