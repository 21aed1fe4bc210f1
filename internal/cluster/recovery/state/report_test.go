package state_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
)

// applications has a topic of each kind.
func applications() *kafka.Snapshot {
	return &kafka.Snapshot{Topics: []kafka.Topic{
		{Name: "_schemas", Compacted: true},
		{Name: "archive", Tiered: true},
		{Name: "connect-offsets", Compacted: true},
		{Name: "orders"},
		{Name: "prices", Compacted: true},
		{Name: "shop-eu-counts-changelog", Compacted: true},
	}}
}

// The rules are in docs/how-to/application-owners.md.
func TestWhatOwnersMustDo(t *testing.T) {
	kept := exported(state.Kept)
	torn := exported(state.Replayed)
	torn[0].Transactional = true
	billing := []string{"billing"}
	must := func(kind state.ActionKind, subjects ...string) []state.Action {
		return []state.Action{{Kind: kind, Subjects: subjects}}
	}
	tests := []struct {
		name string
		loss state.TopicLoss
		want []state.Action
	}{
		{name: "undecided records", loss: state.TopicLoss{Tails: exported("")}, want: must(state.Decide)},
		{name: "decided records", loss: state.TopicLoss{Tails: kept}},
		{name: "a replay repairs no transaction", loss: state.TopicLoss{Tails: torn}, want: must(state.CheckTransactions)},
		{
			name: "a reader of lost records",
			loss: state.TopicLoss{Groups: billing},
			want: must(state.ReconcileReaders, "billing"),
		},
		{
			name: "that reader is a Streams application",
			loss: state.TopicLoss{Groups: []string{"shop"}},
			want: must(state.ResetStreams, "shop"),
		},
		{name: "lost commits", loss: state.TopicLoss{LostCommits: billing}, want: must(state.CheckCommits, "billing")},
		{
			name: "lost transactional commits",
			loss: state.TopicLoss{Repeating: billing},
			want: must(state.CheckTransactions, "billing"),
		},
		{name: "published records", loss: state.TopicLoss{Published: []state.Range{{}}}, want: must(state.CheckPublished)},
		{name: "reused offsets", loss: state.TopicLoss{Reused: []state.Range{{}}}, want: must(state.RewindReaders)},
		{
			name: "records that are gone",
			loss: state.TopicLoss{Unrecovered: unrecovered(state.WrittenOff)},
			want: slices.Concat(must(state.RewindReaders), must(state.Resend)),
		},
		{
			name: "a changelog needs no decision",
			loss: state.TopicLoss{Topic: "shop-eu-counts-changelog", Managed: true, Tails: exported("")},
			want: must(state.ResetStreams, "shop-eu"),
		},
		{name: "Connect", loss: state.TopicLoss{Topic: "connect-offsets", Tails: kept}, want: must(state.RestartConnect)},
		{name: "a schema registry", loss: state.TopicLoss{Topic: "_schemas", Tails: kept}, want: must(state.CheckSchemas)},
		{name: "a compacted topic", loss: state.TopicLoss{Topic: "prices", Tails: kept}, want: must(state.RestartCaches)},
		{name: "tiered storage", loss: state.TopicLoss{Topic: "archive", Tails: kept}, want: must(state.CheckTiered)},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			incident := incidentWith(test.loss)
			incident.Streams = []string{"shop-eu", "shop"}

			report, err := incident.Report(applications(), nil, nil)

			require.NoError(t, err)
			assert.ElementsMatch(t, test.want, report.Topics[0].Actions)
		})
	}
}

func TestApplicationsAtRisk(t *testing.T) {
	topics := []string{"archive", "connect-offsets", "deleted", "orders", "shop-eu-counts-changelog"}
	groups := []string{"billing", "shop", "shop-eu"}

	assert.Equal(t, []string{"shop-eu"}, state.StreamsApplications(applications(), groups))
	assert.ElementsMatch(t, []state.Action{
		{Kind: state.CheckTiered, Subjects: []string{"archive"}},
		{Kind: state.RestartConnect, Subjects: []string{"connect-offsets"}},
		{Kind: state.ResetStreams, Subjects: []string{"shop-eu"}},
	}, state.ApplicationsAtRisk(applications(), topics, groups))
}

func TestNoCountIsExactWhileRecordsAreInDoubt(t *testing.T) {
	tests := []struct {
		name string
		tail export.Tail
		want string
	}{
		{name: "no leader could be read", tail: export.Tail{Missing: 5, Uncompared: true}, want: "unknown"},
		{name: "a commit may be out of reach", tail: export.Tail{Missing: 1200, Uncertain: 1}, want: "at least 1,200"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var loss state.TopicLoss
			loss.Update(0, nil, []export.Tail{test.tail}, "")

			report, err := incidentWith(loss).Report(applications(), nil, nil)

			require.NoError(t, err)
			assert.Equal(t, test.want, report.Loss.String())
			assert.Equal(t, state.Deciding, report.Phase)
		})
	}
}
