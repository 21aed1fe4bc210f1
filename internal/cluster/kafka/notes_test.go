package kafka

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A note is a JSON document that observerctl stores in the cluster's dynamic configuration. A large note is compressed
// and split into chunks, with one configuration key per chunk.

type testNote struct{ Words []string }

func storeWords(t *testing.T, o Observers, count int) (Observers, testNote) {
	note := testNote{Words: lo.Times(count, func(int) string { return " ${é} " + rand.Text() })}
	updates, err := o.NoteUpdates("test", note)
	require.NoError(t, err)
	return o.With(updates), note
}

func TestANoteIsReadBackAsItGrowsAndShrinks(t *testing.T) {
	var o Observers
	for _, count := range []int{1, 5000, 2} {
		var written, read testNote
		o, written = storeWords(t, o, count)

		_, err := o.ReadNote("test", &read)
		require.NoError(t, err)
		assert.Equal(t, written, read)
		assert.False(t, strings.ContainsAny(strings.Join(lo.Values(o.Configs), ""), " $"))
	}
	assert.Len(t, o.Configs, 1)
}

func TestANoteThatLacksAChunkIsDamaged(t *testing.T) {
	whole, _ := storeWords(t, Observers{}, 5000)
	require.Greater(t, len(whole.Configs), 2)

	for key := range whole.Configs {
		o := whole.With(ConfigUpdates{key: nil})
		_, err := o.ReadNote("test", &testNote{})
		assert.ErrorAs(t, err, new(*NoteError), key)
	}
}

func TestUnreadableNotes(t *testing.T) {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest))
	require.NoError(t, err)
	bomb := encoder.EncodeAll([]byte("{}"+strings.Repeat(" ", maxNoteJSON)), nil)

	for name, test := range map[string]struct {
		text  string
		newer bool
	}{
		"a higher version":       {text: `v2:{}`, newer: true},
		"an unknown field":       {text: `v1:{"\u001b[2J":1}`, newer: true},
		"a wrong type":           {text: `v1:{"Words":1}`},
		"null":                   {text: `v1:null`},
		"an empty value":         {},
		"two documents":          {text: `v1:{}{}`},
		"valid JSON that is big": {text: "v1:zstd:" + base64.RawURLEncoding.EncodeToString(bomb)},
	} {
		o := ParseObservers(map[string]string{ChunkKey("test", 0): test.text}, false)
		_, err := o.ReadNote("test", &testNote{})

		require.ErrorAs(t, err, new(*NoteError), name)
		assert.Equal(t, test.newer, errors.Is(err, ErrNewerNote), name)
		assert.NotContains(t, err.Error(), "\x1b", name)
	}
}
