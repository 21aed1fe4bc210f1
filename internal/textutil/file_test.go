package textutil_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/charmap"

	"observer-patch/internal/textutil"
)

func TestReadFile(t *testing.T) {
	tests := map[string]struct{ content, want, wantErr string }{
		"no mark":                 {content: "k=\xe9", want: "k=é"},
		"UTF-8":                   {content: "\xef\xbb\xbfk=\xc3\xa9", want: "k=é"},
		"UTF-16, little endian":   {content: "\xff\xfek\x00=\x00\xe9\x00", want: "k=é"},
		"UTF-16, big endian":      {content: "\xfe\xff\x00k\x00=\x00\xe9", want: "k=é"},
		"UTF-16 without its mark": {content: "k\x00=\x00\xe9\x00", wantErr: "save it as UTF-8"},
		"empty":                   {},
		"too large":               {content: "123456789", wantErr: "larger than 8 bytes"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "file")
			require.NoError(t, os.WriteFile(path, []byte(test.content), 0o600))

			text, err := textutil.ReadFile(path, 8, charmap.ISO8859_1)

			require.Equal(t, test.want, string(text))
			if test.wantErr == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, test.wantErr)
			}
		})
	}
}

func TestLineAt(t *testing.T) {
	for _, text := range []string{"a\nb\nc", "a\r\nb\r\nc", "a\rb\rc", "a\n\rc"} {
		require.Equal(t, 3, textutil.LineAt([]byte(text), len(text)-1), "%q", text)
	}
}
