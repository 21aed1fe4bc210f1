package ledger

import (
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
)

// TestJudge judges the application "a". The failover begins at 100, salvage runs from 200 to 250, and the failback from
// 300 to 400. The new leader of the orders starts at offset 5.
func TestJudge(t *testing.T) {
	at := time.UnixMilli
	stored := func(topic string, offset int64, v value) record { return record{position: position{topic, offset, v}} }
	debit, credit, order := stored(debits, 0, "a:50"), stored(credits, 0, "a:50"), stored(orders, 5, "p:110")
	output, secondOutput := value("a:120:5:p:110"), value("a:310:5:p:110")
	processed := []record{order, stored(debits, 0, output), stored(credits, 0, output)}
	const read = " a consumed orders 5 p:110;"

	for _, c := range []struct {
		name, role, history string
		survived, final     []record
		decided             int64
		commits             []commit
		named, want         []string
	}{
		{name: "complete", role: slow, history: "110 a committed a:50;", final: []record{debit, credit}},
		{name: "aborted", role: slow, final: []record{{debit.position, aborted}}},
		{name: "only a debit", role: slow, decided: 40, final: []record{debit}, want: []string{halfTransfer}},
		{name: "two debits", role: slow, final: []record{debit, stored(debits, 1, "a:50")}, want: []string{halfTransfer}},
		{name: "committed but invisible", role: slow, history: "110 a committed a:50;", want: []string{falseCommit}},
		{name: "answered before the failover", role: slow, history: "60 a committed a:50;", final: []record{debit}},
		{name: "answered late", role: slow, history: "110 a committed a:50;", decided: 60, final: []record{debit}},
		{name: "surviving marker", role: slow, survived: []record{debit}, final: []record{debit}},
		{
			name: "both records and one marker have survived", role: every10ms,
			survived: []record{debit, {credit.position, open}}, final: []record{debit}, want: []string{tornByFailover},
		},
		{
			name: "both records and the decision have survived", role: every10ms, history: "60 a committed a:50;", decided: 55,
			survived: []record{{debit.position, open}, {credit.position, open}}, want: []string{tornByFailover},
		},
		{
			name: "aborted but visible", role: every10ms, history: "55 a canceled a:50;", decided: 70,
			final: []record{credit}, want: []string{published},
		},

		{name: "read once", role: busy, history: "120" + read, final: []record{order}},
		{name: "old and late records", role: busy, final: []record{stored(orders, 4, "p:50"), stored(orders, 5, "p:410")}},
		{
			name: "lost record at the same offset", role: busy, history: "110 a consumed orders 5 p:50;",
			final: []record{order}, want: []string{skipped},
		},
		{
			name: "evicted", role: busy, history: "120" + read + "130" + read,
			final: []record{order}, want: []string{readTwice},
		},
		{
			name: "evicted and named", role: busy, history: "120" + read + "130" + read,
			final: []record{order}, named: []string{"a"},
		},
		{
			name: "another group is named", role: busy, history: "120" + read + "130" + read,
			final: []record{order}, named: []string{"b"}, want: []string{readTwice},
		},
		{name: "named but skipped", role: busy, final: []record{order}, named: []string{"a"}, want: []string{skipped}},
		{name: "recreated", role: busy, history: "120" + read + "125 a failed x;130" + read, final: []record{order}},
		{name: "coordinator moved", role: busy, history: "290" + read + "310" + read, final: []record{order}},
		{name: "rewound by failover", role: busy, commits: []commit{{at(50), 9}, {at(110), 5}}},
		{
			name: "rewound by salvage", role: busy, history: "120" + read + "310" + read, final: []record{order},
			commits: []commit{{at(130), 6}, {at(210), 5}}, want: []string{readTwice, movedBySalvage},
		},
		{
			name: "named and rewound by salvage", role: busy, history: "120" + read + "310" + read, final: []record{order},
			commits: []commit{{at(130), 6}, {at(210), 5}}, named: []string{"a"}, want: []string{movedBySalvage},
		},

		{name: "processed once", role: processor, final: processed},
		{name: "not processed", role: processor, final: []record{order}, want: []string{skipped}},
		{
			name: "processed twice", role: processor, want: []string{readTwice},
			final: append(processed, stored(debits, 1, secondOutput), stored(credits, 1, secondOutput)),
		},
		{
			name: "named and processed twice", role: processor, named: []string{"a"}, want: []string{readTwice},
			final: append(processed, stored(debits, 1, secondOutput), stored(credits, 1, secondOutput)),
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := evidence{
				began: at(0), failover: at(100), salvage: at(200), salvaged: at(250), failback: at(300), ended: at(400),
				history: parseHistory(strings.ReplaceAll(c.history, ";", "\n")),
				named:   c.named,
				survived: logs{
					records: c.survived,
					ends:    map[string]int64{orders: 5},
					decided: map[string]time.Time{"a": at(c.decided)},
				},
				final: logs{records: c.final, commits: map[subscription][]commit{{"a", orders}: c.commits}},
			}
			assert.ElementsMatch(t, c.want, lo.Keys(e.judge(application{name: "a", role: c.role})))
		})
	}
}
