package cli

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/cobra"
)

// helpWidth is the maximum width of help output, in columns.
const helpWidth = 80

// wrapHelp installs templates that wrap all help output at helpWidth.
func wrapHelp(root *cobra.Command) {
	cobra.AddTemplateFunc("fill", func(s string) string { return wrapParagraphs(s, 0) })
	cobra.AddTemplateFunc("short", func(c *cobra.Command) string { return wrapParagraphs(c.Short, c.NamePadding()+3) })
	root.SetHelpTemplate(strings.ReplaceAll(root.HelpTemplate(), "{{. | trimTrailingWhitespaces}}", "{{fill .}}"))
	cobra.AddTemplateFunc("examples", wrapExamples)
	usage := strings.NewReplacer(
		"{{.Short}}", "{{short .}}",
		"{{.Example}}", "{{examples .Example}}",
		"Flags.FlagUsages ", fmt.Sprintf("Flags.FlagUsagesWrapped %d ", helpWidth),
		`Use "{{.CommandPath}} [command] --help" for more information about a command.`,
		`'{{.CommandPath}} COMMAND --help' explains a command.{{if not .HasParent}}
'{{.CommandPath}} help first-failover' prints the tutorial.{{end}}`,
	)
	root.SetUsageTemplate(usage.Replace(root.UsageTemplate()))
	root.CompletionOptions.HiddenDefaultCmd = true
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
