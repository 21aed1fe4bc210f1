package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestWriteDocs(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, writeDocs(dir))
	for _, tc := range []struct {
		name string
		want string
	}{
		{name: "man/observer-patch.1", want: "observer-patch-apply(1)"},
		{name: "man/observer-patch-apply.1", want: "--out"},
		{name: "man/observer-patch-check.1", want: ">=3.6.2 <4.2"},
		{name: "man/observerctl-failover.1", want: ".SH DESCRIPTION\nRestore"}, // man reflows a paragraph
		{name: "man/observerctl-failover.1", want: ".EX\n  quorum  "},          // but not a table
		{name: "man/observerctl-status.1", want: "--can-restart"},
		{name: "observerctl.bash", want: "__complete"},
		{name: "observer-patch.bash", want: "__complete"},
		{name: "_observer-patch", want: "__complete"},
		{name: "observer-patch.fish", want: "__complete"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			page, err := os.ReadFile(filepath.Join(dir, tc.name))
			require.NoError(t, err)
			require.Contains(t, strings.ReplaceAll(string(page), `\-`, "-"), tc.want)
		})
	}
}

func TestManPagesShowOnlyNonzeroDefaults(t *testing.T) {
	root := &cobra.Command{Use: "tool"}
	root.PersistentFlags().Bool("inherited", false, "text")
	command := &cobra.Command{Use: "run", Short: "Summary", Run: func(*cobra.Command, []string) {}}
	command.Flags().String("name", "", "text")
	command.Flags().Int("count", 0, "text")
	command.Flags().Duration("wait", 0, "text")
	command.Flags().Int32Slice("list", nil, "text")
	command.Flags().Int("limit", 77, "text")
	root.AddCommand(command)
	dir := t.TempDir()

	require.NoError(t, writeProgramDocs(dir, root))

	page, err := os.ReadFile(filepath.Join(dir, "man", "tool-run.1"))
	require.NoError(t, err)
	_, options, _ := strings.Cut(string(page), ".SH OPTIONS")
	require.NotRegexp(t, `false|0|""|\[\]`, options)
	for _, want := range []string{"inherited", "name", "count", "wait", "list", "help", "77"} {
		require.Contains(t, options, want)
	}
}
