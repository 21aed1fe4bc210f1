package status

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"observer-patch/internal/textutil"
)

// roleName maps whether a broker is an observer to the word used for it in messages.
var roleName = map[bool]string{false: "broker", true: "observer"}

// joinTruncated joins up to eight names with commas, and replaces the rest with "and N more".
func joinTruncated(names []string) string {
	const most = 8
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

// Subject begins a sentence: "Observers 4 and 5 have".
func Subject(kind string, ids []int32, one, more string) string {
	return textutil.Nodes(kind, ids) + " " + plural(len(ids), one, more)
}

// anyOf formats "4 or 5".
func anyOf(ids []int32) string { return strings.Replace(textutil.JoinIDs(ids), " and ", " or ", 1) }

func plural(n int, one, more string) string {
	if n == 1 {
		return one
	}
	return more
}

func partitions(n int) string { return textutil.Count(n, "partition") }

// countOf begins a sentence about partitions: "2 partitions have".
func countOf(n int, one, more string) string { return partitions(n) + " " + plural(n, one, more) }

// sentence capitalizes a clause, and adds a period.
func sentence(clause string) string {
	first := min(1, len(clause))
	return strings.ToUpper(clause[:first]) + clause[first:] + "."
}

func number(n int) string { return humanize.Comma(int64(n)) }

// fraction formats "3 of 26 partitions".
func fraction(n, total int) string { return number(n) + " of " + partitions(total) }

// FormatDelay formats milliseconds as "40 ms", "2.5 s" or "1h2m3s". Tenths of a second are rounded up.
func FormatDelay(ms int64) string {
	switch d := time.Duration(ms) * time.Millisecond; {
	case d < time.Second:
		return fmt.Sprintf("%d ms", ms)
	case d < time.Minute:
		return fmt.Sprintf("%.1f s", math.Ceil(float64(ms)/100)/10)
	default:
		return d.Round(time.Second).String()
	}
}
