package ledger

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/stretchr/testify/assert"

	"observer-patch/test/framework/report"
)

// report fails the test for each violation, and logs how the fault has affected each application.
func (l *ledger) report(fault string, e evidence) {
	for _, topic := range userTopics {
		assert.NotEmpty(l, e.newRecords(topic), "the new leader of %s has accepted no records", topic)
	}

	table := report.NewTable("application", "longest pause", "recreated", "named",
		halfTransfer, tornByFailover, published, falseCommit, skipped, readTwice, movedBySalvage)
	for _, a := range l.applications {
		v := e.judge(a)
		for _, kind := range slices.Sorted(maps.Keys(v)) {
			l.Errorf("%s: %s: %d %s, such as %s", fault, a.name, len(v[kind]), kind, v[kind][0])
		}
		table.Row(a.name, fmt.Sprintf("%.1f s", e.longestPause(a).Seconds()), l.logFailures(e, a),
			slices.Contains(e.named, a.name),
			len(v[halfTransfer]), len(v[tornByFailover]), len(v[published]), len(v[falseCommit]), len(v[skipped]),
			len(v[readTwice]), len(v[movedBySalvage]))
	}
	l.Logf("%s:\n%s", fault, table)
}

// logFailures logs the first occurrence of each error that made an application create its client again. It returns the
// number of all occurrences.
func (l *ledger) logFailures(e evidence, a application) (count int) {
	seen := map[string]bool{}
	for _, ev := range e.history[a.name] {
		if ev.kind != failed || ev.at.Before(e.began) {
			continue
		}
		count++
		if !seen[ev.message] {
			l.Logf("%s gave up at failover%+.1f s: %.300s", a.name, ev.at.Sub(e.failover).Seconds(), ev.message)
		}
		seen[ev.message] = true
	}
	return count
}

// longestPause returns the longest time without progress. Waiting at a gate does not count.
func (e evidence) longestPause(a application) time.Duration {
	var longest time.Duration
	last := e.began
	for _, ev := range e.eventsOf(a) {
		if ev.kind == failed || ev.at.Before(last) {
			continue
		}
		if ev.kind != released {
			longest = max(longest, ev.at.Sub(last))
		}
		last = ev.at
	}
	return max(longest, e.ended.Sub(last))
}
