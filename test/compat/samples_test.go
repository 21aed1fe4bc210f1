package compat_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/jvm/classfile"
)

// samples has what a list of fields cannot show: keys, file names, compression, and the digests by which stored state
// refers to topics and files. If a test of it fails, change the reader and not the sample. A release with a new
// encoding gets another directory.
const samples = "testdata/0.1.0"

// sampleCluster has an open recovery of the topic "orders". Its note "settled" is compressed, and cut in two by hand,
// because a real second value would need 30 KB of sample.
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
	t.Setenv(kafka.ConfigVariable, "")
	t.Setenv("HOME", t.TempDir())
	dir, err := os.UserConfigDir()
	require.NoError(t, err)

	path, err := kafka.ContextsFile()
	require.NoError(t, err)
	assert.Equal(t, filepath.Join(dir, "observer-patch/config.yaml"), path)
}

// The lists lack these values, because they come from a method instead of constants.
func TestLevelsOfAProof(t *testing.T) {
	levels := []classfile.Level{classfile.Identical, classfile.Equivalent, classfile.Idioms, classfile.Different}
	text, err := json.Marshal(levels)
	require.NoError(t, err)
	assert.JSONEq(t, `["identical", "equivalent", "compiler differences", "different"]`, string(text))
}
