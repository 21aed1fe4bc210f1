// When most KRaft controllers are lost, 'observerctl quorum recover' converts a surviving copy of the metadata log into
// a snapshot, from which a single controller can start. This file decodes both the original metadata and the new
// snapshot with Kafka's own kafka-dump-log.sh, and checks that they differ only in the intended ways.

package quorum

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl/recoverycmd"
	"observer-patch/internal/recovery/quorum"
	"observer-patch/internal/recovery/state"
	"observer-patch/test/framework"
)

// dumped is a metadata record as kafka-dump-log.sh decodes it.
type dumped struct {
	Type    string
	Version int
	Data    map[string]any
}

// recoverAndCompare runs 'quorum recover', and compares the records in the new snapshot with the original metadata.
func (s *sites) recoverAndCompare() recoverycmd.QuorumOutcome {
	// A dry run reports which copy of the metadata the recovery will read.
	planned, from := s.commandWithCopies("--dry-run")
	before := s.dump(planned.Plan.Source.Dir)
	outcome, code := s.command(append(from, "--fenced", "--yes")...)
	require.Equal(s, exit.Done, code)
	require.Empty(s, outcome.Result.ConfigError)
	after := s.dump(outcome.Plan.Dir)
	// The recovery appends two final records. The first advances the next producer ID, and the second is a config that
	// marks the quorum as recovered. Check both records, and exclude them from the comparison.
	start := outcome.Result.Start

	producerIDs := after[len(after)-2]
	recoveredMarker := after[len(after)-1]
	require.EqualValues(s, start.ProducerID, producerIDs.Data["nextProducerId"])
	require.Equal(s, state.QuorumRecoveredKey, recoveredMarker.Data["name"])
	after = after[:len(after)-2]
	// If the lost quorum had enough voters to be redundant, the recovery also appends a config that lists those voters. It
	// omits this record when the test recovers a second time, because the quorum then has only one voter.
	if len(outcome.Plan.FormerVoters) >= state.MinRedundantVoters {
		require.Equal(s, state.FormerVotersKey, after[len(after)-1].Data["name"])
		after = after[:len(after)-1]
	}

	// The recovery must raise the leader epoch of every partition to start.Epoch. Compute the epochs as Kafka does: start
	// from the PartitionRecord, and add one for each leader change. The topic ID identifies a partition, because every
	// topic in this test has only one.
	leaderEpochs := map[any]float64{}
	for _, r := range after {
		if r.Type == "PARTITION_RECORD" {
			leaderEpochs[r.Data["topicId"]] = r.Data["leaderEpoch"].(float64)
		}
		if r.Type == "PARTITION_CHANGE_RECORD" && r.Data["leader"] != nil {
			leaderEpochs[r.Data["topicId"]]++
		}
	}
	require.Equal(s, []float64{float64(start.Epoch)}, lo.Uniq(lo.Values(leaderEpochs)))

	// Apart from the epochs, all remaining records must be unchanged.
	for _, r := range slices.Concat(before, after) {
		delete(r.Data, "leaderEpoch")
		delete(r.Data, "partitionEpoch")
	}
	require.Equal(s, withoutObsolete(before), after)
	return outcome
}

// withoutObsolete removes the records that a recovery is expected to drop: the record types listed below, and all
// records of the topic named "deleted", which the test's setup creates and deletes.
func withoutObsolete(records []dumped) []dumped {
	obsolete := []string{
		"NO_OP_RECORD", "BEGIN_TRANSACTION_RECORD", "END_TRANSACTION_RECORD", "REGISTER_CONTROLLER_RECORD",
		"PRODUCER_IDS_RECORD",
	}
	removal, removed := lo.Find(records, func(r dumped) bool { return r.Type == "REMOVE_TOPIC_RECORD" })
	return lo.Reject(records, func(r dumped, _ int) bool {
		ofDeleted := r.Data["topicId"] == removal.Data["topicId"] || r.Data["resourceName"] == "deleted" ||
			r.Data["topicName"] == "deleted"
		return slices.Contains(obsolete, r.Type) || removed && ofDeleted
	})
}

// newestSnapshot returns the path and the end offset of the newest snapshot below dir. If there is no snapshot, it
// returns an empty path and offset 0.
func newestSnapshot(t require.TestingT, dir string) (path string, offset int64) {
	paths, err := filepath.Glob(filepath.Join(dir, quorum.LogName, "*.checkpoint"))
	require.NoError(t, err)
	if len(paths) == 0 {
		return "", 0
	}
	path = slices.Max(paths)
	_, err = fmt.Sscanf(filepath.Base(path), "%d-", &offset)
	require.NoError(t, err)
	return path, offset
}

var dumpedLine = regexp.MustCompile(`(?m)^\| offset: (\d+) .* payload: (.*)$`)

// dump decodes the newest snapshot below dir, followed by the log records that are newer than the snapshot.
func (s *sites) dump(dir string) (records []dumped) {
	snapshot, end := newestSnapshot(s, dir)
	if end > 0 {
		records = s.dumpFile(snapshot, 0)
	}
	segments, err := filepath.Glob(filepath.Join(dir, quorum.LogName, "*.log"))
	require.NoError(s, err)
	for _, segment := range segments {
		records = append(records, s.dumpFile(segment, end)...)
	}
	require.NotEmpty(s, records)
	return records
}

// dumpFile decodes the records of a snapshot or log segment, starting at offset from.
func (s *sites) dumpFile(path string, from int64) (records []dumped) {
	version := cmp.Or(s.version, framework.Version)
	class := "kafka.tools.DumpLogSegments"
	if version >= "4.3" {
		class = "org.apache.kafka.tools.DumpLogSegments"
	}
	out, err := s.Cluster.Node(s.recovered).RunTool(s.Context(), class, "--cluster-metadata-decoder", "--files", path)
	require.NoError(s, err)
	for _, line := range dumpedLine.FindAllStringSubmatch(out, -1) {
		offset, err := strconv.ParseInt(line[1], 10, 64)
		require.NoError(s, err)
		var r dumped
		require.NoError(s, json.Unmarshal([]byte(line[2]), &r), line[0])
		if offset >= from {
			records = append(records, r)
		}
	}
	return records
}
