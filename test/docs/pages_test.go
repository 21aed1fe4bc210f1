// These tests check that the commands, make targets and links in the documentation and in the help texts are valid.

package docs_test

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/samber/lo"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/test/cmd/observer-lab/labcmd"
)

// page is a Markdown file of the documentation.
type page struct {
	path string
	text string
}

// pages returns the Markdown files in the root, in docs/ and in evidence/, and the other READMEs.
func pages(t *testing.T) []page {
	t.Helper()
	paths := []string{
		"README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md",
		"patches/README.md", "patches/full/README.md", "test/README.md", "examples/graviton/README.md",
	}
	for _, dir := range []string{"docs", "evidence"} {
		require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(path, ".md") {
				paths = append(paths, path)
			}
			return err
		}))
	}
	return lo.Map(paths, func(path string, _ int) page { return page{path: path, text: readText(t, path)} })
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func quietEnv() *cli.Env {
	return &cli.Env{Out: io.Discard, Err: io.Discard}
}

var (
	fence  = regexp.MustCompile("(?ms)^```[a-z]*\n(.*?)^```$")
	inline = regexp.MustCompile("`([^`\n]+)`")
	// call is a command line of the tool, with its arguments.
	call = regexp.MustCompile(`^(?:\$ +)?(?:[a-z]+ exec \S+ +)?(?:bin/)?(observer(?:-patch|ctl|-lab) +.*)$`)
	// word is an argument as a shell sees it.
	word = regexp.MustCompile(`'[^']*'|"[^"]*"|[^\s]+`)
)

// programs maps the name of each program to its command tree.
var programs = map[string]func(*cli.Env) *cobra.Command{
	cli.Builder:     builder.Commands,
	cli.Observerctl: observerctl.Commands,
	"observer-lab":  labcmd.Commands,
}

// checkCommand returns an error if a command line is invalid. Positional arguments are checked only if complete is set,
// because a sentence may mention a command without them, as in 'observerctl promote'.
func checkCommand(line string, complete bool) error {
	binary, line, _ := strings.Cut(line, " ")
	root := programs[binary](quietEnv())
	var args []string
	for _, w := range word.FindAllString(line, -1) {
		if strings.ContainsAny(w[:1], "|#>&") {
			break
		}
		args = append(args, strings.Trim(w, `'"`))
	}
	if len(args) == 0 || args[0] == "COMMAND" {
		return nil
	}
	cmd, rest, err := root.Find(args)
	if err != nil {
		return err
	}
	if err := cli.CheckProgram(cmd); err != nil {
		return err
	}
	cmd.InitDefaultHelpFlag()
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	if !complete {
		return nil
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}

func TestDocumentedCommandsExist(t *testing.T) {
	continuation := regexp.MustCompile(` *\\\n *`)
	n := 0
	for _, p := range pages(t) {
		if p.path == referencePath(cli.Builder) || p.path == referencePath(cli.Observerctl) {
			continue // has synopses; TestHelpWidthAndExamples checks its examples
		}
		for _, block := range fence.FindAllStringSubmatch(p.text, -1) {
			for line := range strings.Lines(continuation.ReplaceAllString(block[1], " ")) {
				line, _, _ = strings.Cut(strings.TrimSpace(line), "  ") // drop the explanation after the command
				if m := call.FindStringSubmatch(line); m != nil {
					n++
					assert.NoError(t, checkCommand(m[1], true), "%s: %s", p.path, line)
				}
			}
		}
		for _, code := range inline.FindAllStringSubmatch(fence.ReplaceAllString(p.text, ""), -1) {
			if m := call.FindStringSubmatch(code[1]); m != nil {
				n++
				assert.NoError(t, checkCommand(m[1], false), "%s: %s", p.path, code[1])
			}
		}
	}
	assert.Greater(t, n, 40, "commands found")
}

// A user of the default profile must be able to run everything that these pages mention.
func TestPagesOfTheDefaultProfileNeedNoOther(t *testing.T) {
	needsFull := regexp.MustCompile(`(^|observerctl )(switchover|failover|salvage|quorum)\b|--(max-lag|lease|rack)\b`)
	for _, path := range []string{"docs/operate/adopt.md", "docs/operate/runbook.md"} {
		text := readText(t, path)
		code := slices.Concat(fence.FindAllStringSubmatch(text, -1),
			inline.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1))
		require.NotEmpty(t, code)
		for _, match := range code {
			assert.NotRegexp(t, needsFull, match[1], path)
		}
	}
}

// makeTargets returns the targets that the makefiles define. It does not run make, which could install programs.
func makeTargets(t *testing.T) []string {
	included, err := filepath.Glob("ci/*.mk")
	require.NoError(t, err)
	rule := regexp.MustCompile(`(?m)^([a-z][a-z0-9 %-]*):(?:[^=]|$)`)
	var targets []string
	for _, file := range append(included, "Makefile") {
		for _, match := range rule.FindAllStringSubmatch(readText(t, file), -1) {
			targets = append(targets, strings.Fields(match[1])...)
		}
	}
	return targets
}

func TestDocumentedMakeTargetsExist(t *testing.T) {
	targets := makeTargets(t)
	invocation := regexp.MustCompile("(?m)(?:^|`)make ([a-z0-9-]+)(?:`|$| +[A-Z#])")
	checked := 0
	for _, p := range pages(t) {
		for _, m := range invocation.FindAllStringSubmatch(p.text, -1) {
			checked++
			defined := slices.ContainsFunc(targets, func(target string) bool {
				prefix, isPattern := strings.CutSuffix(target, "%")
				return m[1] == target || isPattern && strings.HasPrefix(m[1], prefix)
			})
			assert.True(t, defined, "%s: there is no 'make %s'", p.path, m[1])
		}
	}
	assert.NotZero(t, checked)
}

func TestHelpWidthAndExamples(t *testing.T) {
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		var help strings.Builder
		cmd.SetOut(&help)
		require.NoError(t, cmd.Help())
		for line := range strings.Lines(help.String()) {
			width := utf8.RuneCountInString(strings.TrimSuffix(line, "\n"))
			assert.LessOrEqual(t, width, 80, "%s: %s", cmd.CommandPath(), line)
		}
		for line := range strings.Lines(cmd.Example) {
			m := call.FindStringSubmatch(strings.TrimSpace(line))
			if assert.NotNil(t, m, "%s: %s", cmd.CommandPath(), line) {
				assert.NoError(t, checkCommand(m[1], true), "%s: %s", cmd.CommandPath(), line)
			}
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	for _, commands := range programs {
		visit(commands(quietEnv()))
	}
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	dropped = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// anchors returns the names under which the headings of a page can be linked, as GitHub makes them.
func anchors(text string) []string {
	var out []string
	for _, h := range heading.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
		out = append(out, strings.ReplaceAll(dropped.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-"))
	}
	return out
}

// linkTargets returns what a page links to, outside its code blocks.
func linkTargets(text string) []string {
	matches := link.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1)
	return lo.Map(matches, func(match []string, _ int) string { return match[1] })
}

func TestLinks(t *testing.T) {
	// Cache the anchors, because the pages in evidence/ are large, and hundreds of links point to them.
	anchorsByPath := map[string][]string{}
	for _, p := range pages(t) {
		for _, target := range linkTargets(p.text) {
			if strings.Contains(target, "://") {
				continue
			}
			file, anchor, _ := strings.Cut(target, "#")
			path := p.path
			if file != "" {
				path = filepath.Join(filepath.Dir(p.path), file)
			}
			if strings.HasPrefix(p.path, "docs/") {
				assert.True(t, strings.HasPrefix(path, "docs/"), "%s links to %s, which is not on the site", p.path, target)
			}
			info, err := os.Stat(path)
			if !assert.NoError(t, err, "%s links to %s", p.path, target) || anchor == "" || info.IsDir() {
				continue
			}
			if anchorsByPath[path] == nil {
				anchorsByPath[path] = anchors(readText(t, path))
			}
			assert.True(t, slices.Contains(anchorsByPath[path], anchor), "%s links to %s", p.path, target)
		}
	}
}
