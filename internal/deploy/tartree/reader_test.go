package tartree

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
)

// A tar archive begins with the name of its first entry. If that name is the magic number of a compression format,
// other tools may decompress the archive and see different files.
func TestWalkRefusesAnArchiveThatIsAlsoACompressedStream(t *testing.T) {
	for _, magic := range []string{"\x1f\x8b\x08", "BZh9", "\xfd7zXZ", "\x28\xb5\x2f\xfd", "\x5e\x2a\x4d\x18"} {
		var layer bytes.Buffer
		w := tar.NewWriter(&layer)
		require.NoError(t, errors.Join(w.WriteHeader(&tar.Header{Name: magic, Format: tar.FormatGNU}), w.Close()))

		reader := Reader{MaxHeaders: 1 << 20}
		err := reader.Walk(t.Context(), &layer, func(string, *tar.Header, io.Reader) error { return nil })
		require.Equal(t, errkind.Refused, errkind.Of(err), "%q", magic)
	}
}
