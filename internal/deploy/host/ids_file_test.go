package host_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/ianaindex"
)

func TestDoctorRejectsTheSameIDsFilesAsNodes(t *testing.T) {
	var tests []struct {
		Name, Text, Charset string
		// IDs is nil for an invalid file.
		IDs []int32
	}
	require.NoError(t, json.Unmarshal(lo.Must(os.ReadFile("testdata/ids-files.json")), &tests))
	require.NotEmpty(t, tests)
	s := newFixture(t)
	require.NoError(t, s.install())
	file := filepath.Join(s.dir, "observer.ids")

	for _, test := range tests {
		content, err := lo.Must(ianaindex.IANA.Encoding(test.Charset)).NewEncoder().Bytes([]byte(test.Text))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, content, 0o644))

		want := []string{}
		if test.IDs == nil {
			want = []string{"error ids-file-invalid"}
		}
		assert.Equal(t, want, codes(s.diagnoseWith(file)), test.Name)
	}
}
