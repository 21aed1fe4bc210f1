package recovery_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
)

var unknown = state.Loss{Certainty: state.Unknown}

func exactly(n int64) state.Loss { return state.Loss{Certainty: state.Exactly, Records: n} }

func atLeast(n int64) state.Loss { return state.Loss{Certainty: state.AtLeast, Records: n} }

// losses returns what the report says about a topic, by incident.
func (c *sites) losses(topic string) map[int]state.Loss {
	report, err := state.NewReport(c.snapshot())
	require.NoError(c.t, err)

	losses := map[int]state.Loss{}
	for _, row := range report.Topics {
		if row.Topic == topic {
			losses[row.Incident] = row.Loss
		}
	}
	return losses
}

func TestACountNeedsEvidence(t *testing.T) {
	tests := []struct {
		name      string
		emptied   []int32
		want      state.Loss
		undecided []string
	}{
		{name: "both disks return", want: exactly(3), undecided: []string{orders}},
		{name: "one is empty", emptied: []int32{1}, want: atLeast(3), undecided: []string{"idle", orders}},
		{name: "both are empty", emptied: east, want: unknown, undecided: []string{"idle", orders}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.CreateTopic("idle", 1, 1, 2, 3, 4)
				failover := c.failOverLosing(func() { c.write(3) }, orders)
				assert.Contains(c.t, failover.GapOutcome.Reusing, recovery.Resumption{PartitionID: orders0, ResumeFrom: 5})
				c.ReplaceDisk(test.emptied...)
				c.Start(east...)
				assert.Equal(c.t, unknown, c.row(orders).Loss)

				c.run(secure)
				assert.Equal(c.t, test.undecided, c.status().Undecided)
				assert.Equal(c.t, &test.want, c.status().Loss)

				c.run(salvage)
				want := state.PartitionReport{Loss: test.want, ResumeFrom: kafka.Known[int64](5)}
				assert.Equal(c.t, []state.PartitionReport{want}, c.row(orders).Partitions, "a decision changes no count")
				assert.Equal(c.t, status.OK, c.status().Verdict)
			})
		})
	}
}

func TestADiskThatWasEmptiedBeforeTheElectionIsNoEvidence(t *testing.T) {
	withSites(t, func(c *sites) {
		c.lagOn(orders)
		c.write(3)
		c.killEast()
		c.ReplaceDisk(east...)
		c.Start(east...)

		c.CreateTopic("later", 1, 1, 2, 3, 4)
		c.failOverLosing(func() { require.Len(c.t, c.Write("later", 1), 1) }, "later")
		c.Start(east...)
		c.run(secure)
		assert.Equal(c.t, unknown, c.row(orders).Loss)
	})
}

func TestOneLogDirectoryIsNoEvidenceForAnother(t *testing.T) {
	withSites(t, func(c *sites) {
		c.SetBrokerConfig(1, "log.dirs", "/a,/b")
		c.CreateTopic("idle", 1, 1, 2, 3, 4)
		c.loseInEast("a=1")
		c.run(secure)

		assert.Equal(c.t, exactly(1), c.row(orders).Loss)
		assert.Equal(c.t, unknown, c.row("idle").Loss)
	})
}

func TestANewIncidentAddsNothingToAnOldOne(t *testing.T) {
	for name, between := range map[string]command{"undecided": secure, "kept": keepOrders, "replayed": replayOrders} {
		t.Run(name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.loseInEast("a=1", "b=1")
				c.run(between)
				c.loseInWest("c=1")
				assert.Equal(c.t, map[int]state.Loss{1: exactly(2), 2: unknown}, c.losses(orders))
				assert.Equal(c.t, state.AwaitsSalvage, c.row(orders).Decision)

				c.run(salvage)
				assert.Equal(c.t, map[int]state.Loss{1: exactly(2), 2: exactly(1)}, c.losses(orders))
			})
		})
	}
}

func TestTwoIncidentsCutTheSameEpoch(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseTail(1)
		c.run(keepOrders)
		c.loseTail(2)
		assert.Equal(c.t, map[int]state.Loss{1: atLeast(1), 2: unknown}, c.losses(orders))

		c.run(replayOrders)
		assert.Equal(c.t, map[int]state.Loss{1: atLeast(1), 2: atLeast(2)}, c.losses(orders))
		assert.Len(c.t, c.committed(), 4, "the kept record stays out")
	})
}

func TestAFailoverBackIsAnotherIncident(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseInEast("a=1", "b=1", "c=1")
		c.loseInWest("d=1")
		assert.Equal(c.t, map[int]state.Loss{1: unknown, 2: unknown}, c.losses(orders))
		assert.Equal(c.t, kafka.Known[int64](5), c.row(orders).Partitions[0].ResumeFrom)

		c.run(secure)
		assert.Equal(c.t, map[int]state.Loss{1: unknown, 2: atLeast(1)}, c.losses(orders))
	})
}

func TestALostCommitIsNamedAndNotRestored(t *testing.T) {
	withSites(t, func(c *sites) {
		c.failOverLosing(func() { require.NoError(c.t, c.CommitOffset("billing", orders, 0, 5, -1)) }, fakekafka.OffsetsTopic)
		c.recreateOrders()
		c.write(9)
		c.Start(east...)
		c.run(secure)

		assert.Negative(c.t, c.CommittedOffset("billing", orders, 0))
		assert.Contains(c.t, c.row(orders).Actions, state.Action{Kind: state.CheckCommits, Subjects: []string{"billing"}})
		assert.Empty(c.t, c.status().Undecided)
	})
}

func TestReadersThatRememberLostRecordsMustRestart(t *testing.T) {
	for topic, kind := range map[string]state.ActionKind{
		"connect-offsets": state.RestartConnect,
		"_schemas":        state.CheckSchemas,
		"any-other-name":  state.RestartCaches,
	} {
		withSites(t, func(c *sites) {
			c.CreateTopic(topic, 1, 1, 2, 3, 4)
			c.SetTopicConfig(topic, "cleanup.policy", "compact")
			result := c.failOverLosing(func() { c.Write(topic, 1) }, topic)

			assert.Contains(c.t, result.ApplicationsAtRisk, state.Action{Kind: kind, Subjects: []string{topic}})
			assert.Contains(c.t, c.row(topic).Actions, state.Action{Kind: kind})
		})
	}
}

func TestADryRunFindsWhatStopsAReplay(t *testing.T) {
	limit := func(key string) func(*sites) { return func(c *sites) { c.SetTopicConfig(orders, key, "10") } }
	tests := []struct {
		name  string
		fault func(*sites)
		want  string
	}{
		{name: "old timestamps", fault: limit("message.timestamp.before.max.ms"), want: "before.max.ms is 10"},
		{name: "large batches", fault: limit("max.message.bytes"), want: "max.message.bytes is 10"},
		{name: "a deleted export", fault: func(c *sites) { require.NoError(c.t, os.RemoveAll("x")) }, want: "deleted"},
		{
			name: "a damaged export",
			fault: func(c *sites) {
				files, _ := filepath.Glob("x/*orders*.log")
				require.NoError(c.t, os.Truncate(files[0], 9))
			},
			want: "damaged",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				c.loseInEast("a=1")
				c.run(secureIn("x"))
				test.fault(c)
				time.Sleep(time.Minute)

				for _, dryRun := range []bool{true, false} {
					options := recovery.SalvageOptions{Options: recovery.Options{DryRun: dryRun}, Decisions: replayAll}
					_, err := c.try(salvageWith(options))
					assert.ErrorContains(c.t, err, test.want)
				}
				assert.Equal(c.t, state.Undecided, c.row(orders).Decision)
			})
		})
	}
}

func TestSavedFilesReplaceADeletedExport(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseInEast("a=1")
		c.run(secureIn("x"))
		require.NoError(c.t, os.RemoveAll("x"))

		files, err := export.FindSaved(c.t.Context(), c.Mount(1, c.t.TempDir()), func(export.Origin) bool { return true })
		require.NoError(c.t, err)
		_, err = export.FromFiles(c.t.Context(), files, "again")
		require.NoError(c.t, err)

		c.run(salvageWith(recovery.SalvageOptions{Options: recovery.Options{ExportDir: "again"}, Decisions: replayAll}))
		assert.Equal(c.t, "1", c.valueOf("a"))
	})
}
