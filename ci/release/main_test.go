package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/stretchr/testify/require"
)

func TestEveryCommandHasAManualPage(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, docs(dir))
	for name, text := range map[string]string{
		"man/observer-patch.1": "observer-patch-build(1)", "man/observer-patch-build.1": "--out", "man/observer-patch-lab-run.1": "--seconds",
		"observer-patch.bash": "__complete", "_observer-patch": "__complete", "observer-patch.fish": "__complete",
	} {
		page, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Contains(t, strings.ReplaceAll(string(page), `\-`, "-"), text, name)
	}
}

// Neither the directory nor the times of the files get into a package.
func TestPackagesAreReproducible(t *testing.T) {
	t.Setenv("SOURCE_DATE_EPOCH", "1700000000")
	packages := func(at time.Time) map[string]string {
		t.Chdir(t.TempDir())
		require.NoError(t, docs("bin/docs"))
		require.NoError(t, os.Mkdir("dist", 0o755))
		for _, name := range []string{"dist/observer-patch-linux-amd64", "dist/observer-patch-linux-arm64", "LICENSE", "NOTICE"} {
			require.NoError(t, os.WriteFile(name, []byte(name), 0o755))
			require.NoError(t, os.Chtimes(name, at, at))
		}
		found := map[string]string{}
		for _, format := range []string{"deb", "rpm"} {
			require.NoError(t, pack(format, "arm64", "1.2.3"))
			names, err := filepath.Glob("dist/*." + format)
			require.NoError(t, err)
			require.Len(t, names, 1)
			text, err := os.ReadFile(names[0])
			require.NoError(t, err)
			found[names[0]] = string(text)
		}
		return found
	}
	first, second := packages(time.Unix(1, 0)), packages(time.Now())
	require.Contains(t, first, "dist/observer-patch_1.2.3_arm64.deb")
	require.Contains(t, first, "dist/observer-patch-1.2.3-1.aarch64.rpm")
	for name := range first {
		require.True(t, first[name] == second[name], name)
	}
}

func TestSBOMListsTheModulesOfABinary(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	text, err := sbom(self, "1.2.3")
	require.NoError(t, err)
	var bom cdx.BOM
	require.NoError(t, cdx.NewBOMDecoder(bytes.NewReader(text), cdx.BOMFileFormatJSON).Decode(&bom))
	var urls []string
	for _, c := range *bom.Components {
		urls = append(urls, c.PackageURL)
	}
	require.Contains(t, strings.Join(urls, "\n"), "pkg:golang/github.com/spf13/cobra@v")
	_, err = sbom("main.go", "1.2.3")
	require.Error(t, err, "not a binary")
}
