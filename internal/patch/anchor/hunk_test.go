package anchor_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch/anchor"
)

// PutHunk replaces the code in the "// region" block with the given name, or appends such a block. duck(code) returns
// the block named "duck"; see catalog_test.go.
func TestPutHunk(t *testing.T) {
	swan := region("swan: it hisses", "hiss()")
	tests := []struct {
		name    string
		text    string
		want    string
		wantErr string
	}{
		{name: "the first region", text: duck("one()\ntwo()") + swan, want: duck("new()") + swan},
		{name: "a later region", text: swan + "// why\n" + duck("old()"), want: swan + "// why\n" + duck("new()")},
		{name: "no such region", text: swan, want: swan + "\n" + duck("new()")},
		{name: "a malformed file", text: "code()\n", wantErr: "Pond.scala:1: code outside a region"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got, err := anchor.PutHunk("Pond.scala", []byte(test.text), "duck", "it quacks", "new()")
			if test.wantErr != "" {
				require.ErrorContains(t, err, test.wantErr)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, test.want, string(got))
		})
	}
}
