// Package savedtext writes a text as editors, Windows and secret stores save it.
package savedtext

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

// Each runs a subtest for each form of the text, with the path of a file that only the user can read.
func Each(t *testing.T, text string, test func(t *testing.T, file string)) {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(crlf)
	require.NoError(t, err)

	for name, content := range map[string]string{
		"unchanged":        text,
		"CRLF":             crlf,
		"byte order mark":  "\ufeff" + text,
		"UTF-16":           utf16,
		"no final newline": strings.TrimRight(text, "\n"),
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "saved")
			require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
			test(t, file)
		})
	}
}
