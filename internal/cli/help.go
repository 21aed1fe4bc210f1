package cli

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"

	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// helpWidth is the maximum width of help output, in columns.
const helpWidth = 80

//go:embed usage.tmpl
var usageTemplate string

// cobra keeps these settings in global variables.
func init() {
	cobra.EnableCommandSorting = false
	cobra.AddTemplateFuncs(template.FuncMap{
		"paragraphs": func(s string) string { return wrapParagraphs(s, 0) },
		"examples":   wrapExamples,
		"flags":      func(f *pflag.FlagSet) string { return strings.TrimRight(f.FlagUsagesWrapped(helpWidth), " \n") },
		"commands":   listCommands,
	})
}

// setHelp installs the help command, and templates that wrap all help output at helpWidth.
func setHelp(root *cobra.Command) {
	root.SetHelpTemplate("{{paragraphs (or .Long .Short)}}\n\n{{.UsageString}}")
	root.SetUsageTemplate(usageTemplate)
	root.SetHelpCommand(&cobra.Command{
		Use:   "help [COMMAND|PAGE]",
		Short: "Explain a command, or print a page of the documentation",
		Long: "Explain a command, or print a page of the documentation. " +
			"If a page has the same name as a command, add .md to its name.",
		Example: fmt.Sprintf("  %s help runbook\n  %[1]s help README.md    # lists all pages", root.Name()),
		RunE:    func(_ *cobra.Command, args []string) error { return printHelp(root, args) },
	})
}

// printHelp prints the help of the command that args select or, if there is none, a page of the documentation.
func printHelp(root *cobra.Command, args []string) error {
	cmd, rest, err := root.Find(args)
	if err != nil {
		return err
	}
	if err := CheckProgram(cmd); err != nil {
		return err
	}
	if len(rest) == 0 {
		cmd.InitDefaultHelpFlag()
		return cmd.Help()
	}

	pages, err := documentationPages()
	if err != nil {
		return err
	}
	if file, found := pages[pageName(args[0])]; found && len(args) == 1 {
		return printPage(root.OutOrStdout(), file)
	}

	hint := cmp.Or(
		didYouMeanCommand(cmd, rest),
		textutil.DidYouMean(args[0], "", slices.Sorted(maps.Keys(pages))),
		fmt.Sprintf("; '%s help README.md' lists the pages", root.Name()),
	)
	return errkind.Invalid.Errorf("no help for %q%s", strings.Join(args, " "), hint)
}

// listCommands returns the names and summaries of the visible subcommands in a group.
func listCommands(parent *cobra.Command, groupID string) string {
	var lines []string
	for _, cmd := range parent.Commands() {
		if cmd.IsAvailableCommand() && cmd.GroupID == groupID {
			name := fmt.Sprintf("  %-*s ", cmd.NamePadding(), cmd.Name())
			lines = append(lines, name+wrapParagraphs(cmd.Short, len(name)))
		}
	}
	return strings.Join(lines, "\n")
}

// wrapExamples breaks long command lines with shell continuations.
func wrapExamples(lines string) string {
	var out []string
	for _, line := range strings.Split(lines, "\n") {
		for len(line) > helpWidth {
			i := strings.LastIndex(line[:helpWidth-1], " --")
			if i < 0 {
				break
			}
			out = append(out, line[:i]+" \\")
			line = "      " + line[i+1:]
		}
		out = append(out, line)
	}
	return strings.Join(out, "\n")
}

// lineEnd matches a newline and the padding before it.
var lineEnd = regexp.MustCompile(` *\n`)

// wrapParagraphs reflows each paragraph with a hanging indent.
func wrapParagraphs(help string, indent int) string {
	paragraphs := strings.Split(strings.TrimSpace(help), "\n\n")
	for i, p := range paragraphs {
		if !strings.Contains(p, "\n ") { // neither a list nor an example
			p = text.WrapSoft(strings.Join(strings.Fields(p), " "), helpWidth-indent)
			paragraphs[i] = lineEnd.ReplaceAllString(p, "\n"+strings.Repeat(" ", indent))
		}
	}
	return strings.Join(paragraphs, "\n\n")
}
