package ledger

import (
	"slices"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
)

// requireCoordinators requires that the coordinators of each application are in the intended site.
func (l *ledger) requireCoordinators() {
	for _, a := range l.withoutRole(plain) {
		site := [][]int32{lost: east, surviving: west}[a.coordinator]
		require.Contains(l, site, l.Admin.FindGroupCoordinators(l.Context(), a.name)[a.name].NodeID, a.name)
		require.Contains(l, site, l.Admin.FindTxnCoordinators(l.Context(), a.name)[a.name].NodeID, a.name)
	}
}

// requireLostCommits requires that west has a commit for every subscription, and that the commits in the lagging topics
// are beyond the end of its logs.
func (l *ledger) requireLostCommits(t require.TestingT, inWest logs) {
	for _, a := range l.applications {
		for _, topic := range a.topics() {
			last := lastOf(t, inWest.commits[subscription{a.name, topic}])
			if slices.Contains(laggingTopics, topic) {
				require.Greater(t, last.offset, inWest.ends[topic], "the commit of %s in %s", a.name, topic)
			}
		}
	}
}

// requireHalfTransfers requires that each slow producer has an undecided transaction of which west has only the debit.
// A producer reaches its gate only after both records were acknowledged.
func (l *ledger) requireHalfTransfers(t require.TestingT, inWest logs) {
	h := l.history(t)
	for _, a := range l.withRole(slow) {
		atGate := lastOf(t, lo.Filter(h[a.name], func(e event, _ int) bool { return e.kind == waiting }))
		states := map[string]state{}
		for _, r := range inWest.records {
			if r.value == atGate.value {
				states[r.topic] = r.state
			}
		}
		require.Equal(t, map[string]state{debits: open}, states, atGate.value)
		require.Less(t, inWest.decided[a.name], atGate.value.created(), atGate.value)
		require.False(t, slices.ContainsFunc(h[a.name], func(e event) bool {
			return e.kind == committed && e.value == atGate.value
		}), "%s was committed before the failover", atGate.value)
	}
}

func lastOf[T any](t require.TestingT, list []T) T {
	require.NotEmpty(t, list)
	return list[len(list)-1]
}
