package history

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
)

func TestLoadRefusesInvalidEvents(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"valid events":     {`{"t":1,"mark":{"name":"a","value":1}}` + "\n" + `{"t":1,"mark":{"name":"b","value":2}}`, ""},
		"an unknown event": {`{"t":1,"verdict":{"ok":true}}`, "unknown field"},
		"an unknown field": {`{"t":1,"mark":{"name":"a","value":1,"colour":"red"}}`, "unknown field"},
		"no kind":          {`{"t":1}`, "0 kinds"},
		"two kinds":        {`{"t":1,"mark":{"name":"a","value":1},"config":{"observers":[4],"began":1}}`, "2 kinds"},
		"decreasing timestamp": {
			`{"t":2,"mark":{"name":"a","value":1}}` + "\n" + `{"t":1,"mark":{"name":"b","value":1}}`, "order of time",
		},
		"truncated":         {`{"t":1,"mark":{"na`, "unexpected EOF"},
		"not JSON":          {`hello`, "invalid character"},
		"not a JSON object": {`[1]`, "cannot unmarshal"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "events")
			f, err := os.Create(path)
			require.NoError(t, err)
			z, err := zstd.NewWriter(f)
			require.NoError(t, err)
			_, err = z.Write([]byte(c.text))
			require.NoError(t, err)
			require.NoError(t, z.Close())
			require.NoError(t, f.Close())
			h, err := Load(path)
			if c.want == "" {
				require.NoError(t, err)
				require.Len(t, h, 2)
			} else {
				require.ErrorContains(t, err, c.want)
			}
		})
	}
}
