package jar_test

import (
	"archive/zip"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/jar"
)

func TestInspectThirdPartyJars(t *testing.T) {
	pack := func(comment string, headers ...zip.FileHeader) string {
		var out strings.Builder
		z := zip.NewWriter(&out)
		for _, h := range headers {
			_, err := z.CreateHeader(&h)
			require.NoError(t, err)
		}
		require.NoError(t, errors.Join(z.SetComment(comment), z.Close()))
		return out.String()
	}
	a := zip.FileHeader{Name: "A.class"}
	b := zip.FileHeader{Name: "B.class"}
	tests := []struct {
		name    string
		content string
		valid   bool
	}{
		{name: "comment", content: pack("built by", a), valid: true},
		{name: "entry comment", content: pack("", zip.FileHeader{Name: a.Name, Comment: "x"}), valid: true},
		{name: "launcher script", content: "#!/bin/sh\n" + pack("", a), valid: true},
		{name: "padding", content: pack("", a) + "\x00\x00", valid: true},
		{name: "names that differ in case", content: pack("", a, zip.FileHeader{Name: "a.class"}), valid: true},
		{name: "ZIP64", content: pack("", slices.Repeat([]zip.FileHeader{a}, 1<<16)...), valid: true},
		{name: "archive in the comment", content: pack(pack("", b)+"x", a), valid: false},
		{name: "two directories", content: pack("", a) + pack("", b), valid: false},
		{name: "truncated", content: pack("", a)[:60], valid: false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "a.jar")
			require.NoError(t, os.WriteFile(file, []byte(test.content), 0o644))
			err := jar.Inspect(file, func(r jar.Reader) error {
				_, err := r.Read(r.Names()[0])
				return err
			})
			require.Equal(t, test.valid, err == nil, "%v", err)
		})
	}
}
