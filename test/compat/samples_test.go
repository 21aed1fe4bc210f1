// These tests check that the current code can read the cluster state and the files that release 0.1.0 has stored.

package compat_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/contexts"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/state"
)

// samples is the directory of stored state. It covers what the field lists cannot: config keys, file names, compression
// and digests. If a test fails, fix the code and do not change the sample. Add a directory for each new encoding.
const samples = "testdata/0.1.0"

// sampleCluster returns a cluster with an unfinished recovery of the topic "orders". The stored state "settled" is
// compressed. It was split into two config values manually, because a real split would need a sample of 30 KB.
func sampleCluster(t *testing.T) *kafka.Snapshot {
	text, err := os.ReadFile(filepath.Join(samples, "cluster-defaults.json"))
	require.NoError(t, err)
	var defaults map[string]string
	require.NoError(t, json.Unmarshal(text, &defaults))

	return &kafka.Snapshot{
		Observers: kafka.ParseObservers(defaults, false),
		Topics:    []kafka.Topic{{Name: "orders", ID: [16]byte{1, 2, 3}}},
	}
}

func TestStoredLayoutFindsItsTopic(t *testing.T) {
	cluster := sampleCluster(t)
	stored, err := layout.Load(cluster)
	require.NoError(t, err)

	assert.Equal(t, &layout.Counts{Full: 3, Observers: 1}, stored.Default)
	assert.True(t, stored.Has(cluster.Topic("orders")))
}

func TestOpenRecoveryFindsItsTopic(t *testing.T) {
	recovery, err := state.Load(sampleCluster(t))
	require.NoError(t, err)
	require.NotNil(t, recovery)

	assert.Equal(t, state.Offsets{"orders": {2: 5}}, recovery.TruncationOffsets)
	assert.True(t, recovery.QuorumRecovered)
}

// A file of records that a broker has saved is "settled" once it is exported or discarded. A newer release must still
// recognize such a file.
func TestSavedRecordsStaySettled(t *testing.T) {
	logDirs := []string{filepath.Join(samples, "saved")}
	files, err := export.FindSaved(t.Context(), logDirs, func(export.Origin) bool { return true })
	require.NoError(t, err)
	require.Len(t, files, 1)
	assert.EqualValues(t, 2, files[0].Records)

	settled, err := state.LoadSettled(sampleCluster(t))
	require.NoError(t, err)
	assert.True(t, settled.Has(1, files[0].Reported()))
}

func TestRecoveryFindsItsExport(t *testing.T) {
	recovery, err := state.Load(sampleCluster(t))
	require.NoError(t, err)
	require.Len(t, recovery.Salvaged, 1)

	exported, err := export.Open(filepath.Join(samples, "export"))
	require.NoError(t, err)
	assert.Equal(t, recovery.Salvaged[0].Segments, exported.IDs())
	assert.True(t, exported.Segments[0].Salvaged())
}

func TestExportShowsItsRecords(t *testing.T) {
	exported, err := export.Open(filepath.Join(samples, "export"))
	require.NoError(t, err)
	var out bytes.Buffer
	require.NoError(t, exported.WriteJSON(t.Context(), &out))

	var payloads []any
	for line := range bytes.Lines(out.Bytes()) {
		var record struct{ Key, Value any }
		require.NoError(t, json.Unmarshal(line, &record))
		payloads = append(payloads, record.Key, record.Value)
	}
	assert.Equal(t, []any{"id", "text", nil, map[string]any{"base64": "/w=="}}, payloads)
}

// Applications recognize copied records by these headers.
func TestHeadersOfCopiedRecords(t *testing.T) {
	assert.Equal(t, "observer-patch.topic", export.TopicHeader)
	assert.Equal(t, "observer-patch.partition", export.PartitionHeader)
	assert.Equal(t, "observer-patch.offset", export.OffsetHeader)
	assert.Equal(t, "observer-patch.epoch", export.EpochHeader)
}

func TestContextsStayInTheirFile(t *testing.T) {
	t.Setenv(contexts.ConfigVariable, "")
	t.Setenv("HOME", t.TempDir())
	dir, err := os.UserConfigDir()
	require.NoError(t, err)

	path, err := contexts.Path()
	require.NoError(t, err)
	assert.Equal(t, filepath.Join(dir, "observer-patch/config.yaml"), path)
}

// The levels describe how closely two class files match. The field lists in testdata/formats omit these values, because
// they come from a method instead of constants.
func TestLevelsOfAProof(t *testing.T) {
	levels := []classfile.Level{classfile.Identical, classfile.Equivalent, classfile.Idioms, classfile.Different}
	text, err := json.Marshal(levels)
	require.NoError(t, err)
	assert.JSONEq(t, `["identical", "equivalent", "compiler differences", "different"]`, string(text))
}
