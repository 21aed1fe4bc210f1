// Command gendocs writes the man pages and shell completions to a directory. Pages are dated SOURCE_DATE_EPOCH.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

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
	convertToMarkdown(root)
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

// markdownEscaper also removes backquotes.
var markdownEscaper = strings.NewReplacer("`", "", `\`, `\\`, `<`, `\<`, `*`, `\*`, `_`, `\_`, `[`, `\[`)

// convertToMarkdown rewrites the plain help texts of a command and its subcommands, because cobra reads them as
// Markdown when it writes a man page. Otherwise it would drop text such as "<4.2", and reflow tables.
func convertToMarkdown(command *cobra.Command) {
	paragraphs := strings.Split(cmp.Or(command.Long, command.Short), "\n\n")
	for i, paragraph := range paragraphs {
		if strings.Contains("\n"+paragraph, "\n ") { // indented lines are a list, a table or an example
			paragraphs[i] = "```\n" + paragraph + "\n```"
		} else {
			paragraphs[i] = markdownEscaper.Replace(strings.ReplaceAll(paragraph, "\n", " "))
		}
	}
	command.InitDefaultHelpFlag()
	command.Long = strings.Join(paragraphs, "\n\n") + options("OPTIONS", command.LocalFlags()) +
		options("OPTIONS INHERITED FROM PARENT COMMANDS", command.InheritedFlags())
	for _, subcommand := range command.Commands() {
		convertToMarkdown(subcommand)
	}

	// Suppress cobra's own list of options, which shows zero values such as "[]" and "0s" as defaults.
	command.Use = command.Name() + strings.TrimPrefix(command.UseLine(), command.CommandPath())
	command.LocalFlags().VisitAll(func(flag *pflag.Flag) { flag.Hidden = true })
}

// options returns a Markdown section that describes flags as --help does, or "" if there are none.
func options(title string, flags *pflag.FlagSet) string {
	if !flags.HasAvailableFlags() {
		return ""
	}
	section := "\n\n# " + title + "\n"
	flags.VisitAll(func(flag *pflag.Flag) {
		var single pflag.FlagSet
		single.AddFlag(flag)
		// pflag does not recognize the zero value of every kind of slice.
		line := markdownEscaper.Replace(strings.TrimSuffix(strings.TrimSpace(single.FlagUsages()), " (default [])"))
		if syntax, usage, visible := strings.Cut(line, "   "); visible {
			section += fmt.Sprintf("**%s**\n\t%s\n\n", syntax, usage)
		}
	})
	return section
}
