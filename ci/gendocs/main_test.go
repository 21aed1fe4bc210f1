package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWriteDocs(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, writeDocs(dir))
	for name, text := range map[string]string{
		"man/observer-patch.1": "observer-patch-build(1)", "man/observer-patch-build.1": "--out",
		"observer-patch.bash": "__complete", "_observer-patch": "__complete", "observer-patch.fish": "__complete",
	} {
		page, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Contains(t, strings.ReplaceAll(string(page), `\-`, "-"), text, name)
	}
}

func TestReferenceIsCurrent(t *testing.T) {
	page, err := os.ReadFile("../../docs/cli.md")
	require.NoError(t, err)
	require.Contains(t, reference(), "### salvage replay\n")
	require.Equal(t, reference(), string(page), "docs/cli.md is stale; run 'make cli-reference'")
}
