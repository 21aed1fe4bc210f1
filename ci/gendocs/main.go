// Command gendocs writes the man pages and shell completions to a directory. Pages are dated SOURCE_DATE_EPOCH.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra/doc"

	observerpatch "observer-patch"
	"observer-patch/internal/cli"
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

// writeDocs writes a manual page for every command, and the shell completions.
func writeDocs(dir string) error {
	root := cli.Commands(&cli.Env{Out: io.Discard, Err: io.Discard, Data: observerpatch.Data()})
	root.DisableAutoGenTag = true
	man := filepath.Join(dir, "man")
	return errors.Join(
		os.MkdirAll(man, 0o755),
		doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "observer-patch", Manual: "observer-patch"}, man),
		root.GenBashCompletionFileV2(filepath.Join(dir, "observer-patch.bash"), true),
		root.GenZshCompletionFile(filepath.Join(dir, "_observer-patch")),
		root.GenFishCompletionFile(filepath.Join(dir, "observer-patch.fish"), true),
	)
}
