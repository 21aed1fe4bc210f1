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
	for name, c := range map[string]struct {
		content string
		valid   bool
	}{
		"comment":                   {pack("built by", a), true},
		"entry comment":             {pack("", zip.FileHeader{Name: a.Name, Comment: "x"}), true},
		"launcher script":           {"#!/bin/sh\n" + pack("", a), true},
		"padding":                   {pack("", a) + "\x00\x00", true},
		"names that differ in case": {pack("", a, zip.FileHeader{Name: "a.class"}), true},
		"ZIP64":                     {pack("", slices.Repeat([]zip.FileHeader{a}, 1<<16)...), true},
		"archive in the comment":    {pack(pack("", b)+"x", a), false},
		"two directories":           {pack("", a) + pack("", b), false},
		"truncated":                 {pack("", a)[:60], false},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "a.jar")
			require.NoError(t, os.WriteFile(file, []byte(c.content), 0o644))
			err := jar.Inspect(file, func(r jar.Reader) error {
				_, err := r.Read(r.Names()[0])
				return err
			})
			require.Equal(t, c.valid, err == nil, "%v", err)
		})
	}
}
