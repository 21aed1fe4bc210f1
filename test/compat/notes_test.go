// During a recovery, observerctl stores its state as notes in the cluster's dynamic configuration. These tests check
// that it reads every field of the notes of release 0.1.0, and refuses notes with a newer version or unknown fields.

package compat_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
)

// recoveryNotes lists the notes under test. Each has a sample file in which every field is set.
var recoveryNotes = []struct {
	name string
	load func(*kafka.Snapshot) (any, error)
}{
	{name: "recovery", load: func(s *kafka.Snapshot) (any, error) { return state.Load(s) }},
	{name: "report", load: func(s *kafka.Snapshot) (any, error) { return store.LoadFindings(s) }},
}

func readSampleNote(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join(samples, "every-field", name+".json"))
	require.NoError(t, err)
	return string(text)
}

func clusterWithNote(t *testing.T, name, text string) *kafka.Snapshot {
	cluster := sampleCluster(t)
	cluster.Observers = kafka.ParseObservers(map[string]string{"observer.note." + name + ".0": text}, false)
	return cluster
}

func TestEveryFieldOfARecoveryIsRead(t *testing.T) {
	// A stored note refers to topics by digest. Loading it replaces those references with the topic names.
	resolve := strings.NewReplacer("#00000", "orders", ",\n  \"topics\": \"0/PNw2Yj\"", "")

	for _, note := range recoveryNotes {
		t.Run(note.name, func(t *testing.T) {
			sample := readSampleNote(t, note.name)
			loaded, err := note.load(clusterWithNote(t, note.name, "v1:"+sample))
			require.NoError(t, err)

			kept, err := json.Marshal(loaded)
			require.NoError(t, err)
			assert.JSONEq(t, resolve.Replace(sample), string(kept))
		})
	}
}

// observerctl rewrites a note completely, so accepting unknown fields would silently delete them.
func TestANewerRecoveryIsRefused(t *testing.T) {
	for _, note := range recoveryNotes {
		t.Run(note.name, func(t *testing.T) {
			sample := readSampleNote(t, note.name)
			_, err := note.load(clusterWithNote(t, note.name, "v2:"+sample))
			require.ErrorIs(t, err, kafka.ErrNewerNote)

			for i, character := range sample {
				if character != '{' {
					continue
				}

				extended := sample[:i+1] + `"newField": true,` + sample[i+1:]
				_, err := note.load(clusterWithNote(t, note.name, "v1:"+extended))
				assert.ErrorAs(t, err, new(*kafka.NoteError), "a new field after byte %d", i)
			}
		})
	}
}
