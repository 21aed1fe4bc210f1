package state_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/test/framework/kafkatest"
)

// The rules of this file are in "How a loss is counted" of docs/reference/recovery-rules.md.

func TestCertaintyOfACount(t *testing.T) {
	both := []int32{1, 2}
	tests := []struct {
		name    string
		cluster string
		// salvaged are the brokers whose saved files have been exported.
		salvaged  []int32
		afterLoss bool
		want      string
		decision  state.Decision
	}{
		{name: "the site has not returned", cluster: eastAway, want: "unknown", decision: state.AwaitsSalvage},
		{name: "its records are not exported", cluster: eastDiverged, want: "unknown", decision: state.AwaitsSalvage},
		{
			name:     "a replica that matches its leader proves nothing",
			cluster:  eastFollows,
			want:     "unknown",
			decision: state.Undecided,
		},
		{
			name:     "both disks have survived",
			cluster:  eastFollows,
			salvaged: both,
			want:     "exactly 5",
			decision: state.Undecided,
		},
		{
			name:     "one disk may have been emptied",
			cluster:  eastFollows,
			salvaged: []int32{1},
			want:     "at least 5",
			decision: state.Undecided,
		},
		{
			name:      "the disks had lost records before",
			cluster:   eastFollows,
			salvaged:  both,
			afterLoss: true,
			want:      "at least 5",
			decision:  state.Undecided,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, test.cluster)
			incident := &state.Incident{Number: 1, Offline: both, AfterLoss: test.afterLoss}
			settled := state.Settled{}
			for _, broker := range test.salvaged {
				save(s, broker, savedTail)
				settled.Add(broker, savedTail)
				incident.Add(s, "orders", noID).Tails = exported("")
			}

			incident.Account(s, failedOver(), settled)
			report, err := incident.Report(s, failedOver(), settled)

			require.NoError(t, err)
			require.Len(t, report.Topics, 1)
			assert.Equal(t, test.want, report.Loss.String())
			assert.Equal(t, test.decision, report.Topics[0].Decision)
			assert.LessOrEqual(t, len(report.Topics[0].Unrecovered), 1, "one truncation is recorded once")
		})
	}
}

func TestWhichIncidentARecordBelongsTo(t *testing.T) {
	splitQuorum := failedOver()
	splitQuorum.QuorumRecovered = true
	tests := []struct {
		name  string
		open  *state.State
		epoch int32
		from  int64
		want  int
	}{
		{name: "the tail that the failover has cut off", open: failedOver(), epoch: 1, from: 100, want: 1},
		{name: "that tail, after retention at the old site", open: failedOver(), epoch: 1, from: 103, want: 1},
		{name: "that tail, after the recovery", epoch: 1, from: 100, want: 1},
		{name: "records of the new leader", open: failedOver(), epoch: 2, from: 110, want: 2},
		{name: "an old site with its own quorum goes on counting epochs", open: splitQuorum, epoch: 2, from: 110, want: 1},
		{name: "a later loss cuts the same epoch earlier", epoch: 1, from: 90, want: 2},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, eastFollows)
			save(s, 1, kafka.SavedRecords{PartitionID: orders, TopicID: noID, Epoch: test.epoch, From: test.from})

			report, err := incidentWith(state.TopicLoss{Tails: exported("")}).Report(s, test.open, nil)

			require.NoError(t, err)
			assert.Equal(t, state.Waiting, report.Phase)
			assert.Equal(t, test.want, report.Incident)
			assert.Len(t, report.Topics, test.want, "each incident has its own row")
		})
	}
}

func TestAnOutageIsOneIncident(t *testing.T) {
	tests := []struct {
		name string
		// runs has the leader epoch of the leaderless partition in each run after the first.
		runs []int32
		want int
	}{
		{name: "a killed run is resumed", runs: []int32{1}, want: 1},
		{name: "it had reordered the replicas", runs: []int32{2}, want: 1},
		{name: "the elected leader is lost too", runs: []int32{3}, want: 2},
		{name: "the second outage takes two runs", runs: []int32{3, 3}, want: 2},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, allOffline)
			var incident state.Incident
			incident.NoteOutage(s, &state.State{}, nil)

			for _, epoch := range test.runs {
				s.Partition("orders", 0).LeaderEpoch = epoch
				incident.NoteOutage(s, failedOver(), nil)
			}

			assert.Equal(t, test.want, incident.Number)
		})
	}
}

func TestANewIncidentRemovesOnlyOldDecisions(t *testing.T) {
	tests := []struct {
		name      string
		decision  state.Decision
		days      int
		remaining int
	}{
		{name: "decided, and over a week old", decision: state.Kept, days: 8},
		{name: "decided, and recent", decision: state.Kept, days: 6, remaining: 1},
		{name: "undecided, however old", days: 400, remaining: 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			since := time.Now().AddDate(0, 0, -test.days)
			incident := incidentWith(state.TopicLoss{Tails: exported(test.decision), Since: since})

			incident.Begin(&kafka.Snapshot{}, &state.State{}, nil)

			assert.Len(t, incident.Topics, test.remaining)
		})
	}
}

func TestRecordsThatAnElectionBringsBackAreCountedAgain(t *testing.T) {
	tests := []struct {
		name     string
		winner   int32
		decision state.Decision
		stands   bool
	}{
		{name: "the winner has the records", winner: 1},
		{name: "the winner lacks them", winner: 3, stands: true},
		{name: "they were replayed", winner: 1, decision: state.Replayed, stands: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			losses := state.History{{Tails: exported(test.decision)}}

			losses.Recount(0, kafkatest.Snapshot(t, eastDiverged).Partition("orders", 0).Log(test.winner))

			assert.Equal(t, test.stands, losses[0].Tails[0].Lost.Known)
		})
	}
}
