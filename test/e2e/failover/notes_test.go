package failover

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/kafkatest"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestTheLargestNotes checks the size limit for notes, the state that observerctl stores in the cluster's dynamic
// configuration. Real brokers must accept a note within 2% of the largest that [kafka.Observers.CheckCapacity] allows.
func TestTheLargestNotes(t *testing.T) {
	tier.Shard(t, "failover")
	for mode, tooLarge := range map[versions.Mode]int{versions.KRaft: 6_200_000, versions.ZK: 780_000} {
		t.Run(string(mode), func(t *testing.T) {
			f := framework.StartVersion(t, framework.VersionFor(mode), localtest.Spec{Mode: mode, Brokers: 1})
			client, err := kafka.Connect(kafka.Settings{Bootstrap: []string{f.Bootstrap()}, Timeouts: kafkatest.Patient}, nil)
			require.NoError(t, err)
			defer client.Close()

			for range 2 { // the second note replaces the first
				s, err := client.Snapshot(t.Context())
				require.NoError(t, err)

				updates := largestNote(t, s.Observers, tooLarge)
				require.NoError(t, client.UpdateObservers(t.Context(), updates))
				_, err = safety.AwaitConfig(t.Context(), client, updates)
				require.NoError(t, err)
			}

			t.Chdir(t.TempDir())
			f.Command(exit.Done, "salvage", "forget", "report", "--yes")
			require.NotContains(t, f.Defaults(f, 1), kafka.NotePrefix+"report.0")
		})
	}
}

func largestNote(t *testing.T, o kafka.Observers, tooLarge int) kafka.ConfigUpdates {
	content := make([]byte, tooLarge)
	_, _ = rand.Read(content) // never fails

	for size := tooLarge; ; size -= size / 50 {
		updates, err := o.NoteUpdates("report", content[:size])
		require.NoError(t, err)
		if o.CheckCapacity(updates) == nil {
			require.Less(t, size, tooLarge)
			return updates
		}
	}
}
