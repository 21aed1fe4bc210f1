// Command gendocs writes the man pages and shell completions to a directory. Pages are dated SOURCE_DATE_EPOCH.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder"
	"observer-patch/internal/cli/observerctl"
)

func main() {
	if len(os.Args) != 2 || strings.HasPrefix(os.Args[1], "-") {
		fmt.Fprintln(os.Stderr, "usage: gendocs DIR")
		os.Exit(2)
	}
	if err := writeDocs(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "gendocs:", err)
		os.Exit(1)
	}
}

// writeDocs writes the manual pages and the shell completions of both programs.
func writeDocs(dir string) error {
	env := &cli.Env{Out: io.Discard, Err: io.Discard}
	return errors.Join(writeProgramDocs(dir, builder.Commands(env)), writeProgramDocs(dir, observerctl.Commands(env)))
}

func writeProgramDocs(dir string, root *cobra.Command) error {
	root.DisableAutoGenTag = true
	name := root.Name()
	man := filepath.Join(dir, "man")
	return errors.Join(
		os.MkdirAll(man, 0o755),
		doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "observer-patch", Manual: name}, man),
		root.GenBashCompletionFileV2(filepath.Join(dir, name+".bash"), true),
		root.GenZshCompletionFile(filepath.Join(dir, "_"+name)),
		root.GenFishCompletionFile(filepath.Join(dir, name+".fish"), true),
	)
}
