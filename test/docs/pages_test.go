package docs_test

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/cli"
	"observer-patch/test/cmd/observer-lab/labcmd"
)

// page is a file that people read.
type page struct{ path, text string }

// pages returns the README, and every page below docs/.
func pages(t *testing.T) []page {
	t.Helper()
	paths := []string{"README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "evidence/README.md"}
	releases, err := filepath.Glob("evidence/[0-9]*.md")
	require.NoError(t, err)
	paths = append(paths, releases...)
	require.NoError(t, filepath.WalkDir("docs", func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".md") {
			paths = append(paths, path)
		}
		return err
	}))
	var out []page
	for _, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		out = append(out, page{path, string(text)})
	}
	return out
}

var (
	fence  = regexp.MustCompile("(?ms)^```[a-z]*\n(.*?)^```$")
	inline = regexp.MustCompile("`([^`\n]+)`")
	// call is a command line of the tool, with its arguments.
	call = regexp.MustCompile(`^(?:\$ +)?(?:[a-z]+ exec \S+ +)?(?:bin/)?(observer-(?:patch|lab) +.*)$`)
	// word is an argument as a shell sees it.
	word = regexp.MustCompile(`'[^']*'|"[^"]*"|[^\s]+`)
)

// check reports why the tool would refuse a command line. It does not look at arguments that are incomplete in a
// sentence, as in 'observer-patch promote'.
func check(line string, complete bool) error {
	binary, line, _ := strings.Cut(line, " ")
	commands := cli.Commands
	if binary == "observer-lab" {
		commands = labcmd.Commands
	}
	root := commands(&cli.Env{Out: io.Discard, Err: io.Discard, Data: observerpatch.Data()})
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
	n := 0
	for _, p := range pages(t) {
		if p.path == "docs/cli.md" {
			continue // has synopses; TestHelpWidthAndExamples checks its examples
		}
		for _, block := range fence.FindAllStringSubmatch(p.text, -1) {
			for line := range strings.Lines(strings.ReplaceAll(block[1], "\\\n", " ")) {
				line, _, _ = strings.Cut(strings.TrimSpace(line), "   ") // status explains a command after a gap
				if m := call.FindStringSubmatch(line); m != nil {
					n++
					assert.NoError(t, check(m[1], true), "%s: %s", p.path, line)
				}
			}
		}
		for _, code := range inline.FindAllStringSubmatch(fence.ReplaceAllString(p.text, ""), -1) {
			if m := call.FindStringSubmatch(code[1]); m != nil {
				n++
				assert.NoError(t, check(m[1], false), "%s: %s", p.path, code[1])
			}
		}
	}
	assert.Greater(t, n, 40, "commands found")
}

func TestDocumentedMakeTargetsExist(t *testing.T) {
	makefile := readText(t, "Makefile")
	checked := 0
	invocation := regexp.MustCompile("(?m)(?:^|`)make ([a-z0-9-]+)(?:`|$| +[A-Z#])")
	for _, p := range pages(t) {
		for _, m := range invocation.FindAllStringSubmatch(p.text, -1) {
			checked++
			listed := strings.Contains(makefile, "\n## "+m[1]+":")
			assert.True(t, listed, "%s: 'make help' does not list %s", p.path, m[1])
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
			assert.LessOrEqual(t, utf8.RuneCountInString(strings.TrimSuffix(line, "\n")), 80, "%s: %s", cmd.CommandPath(), line)
		}
		for line := range strings.Lines(cmd.Example) {
			m := call.FindStringSubmatch(strings.TrimSpace(line))
			if assert.NotNil(t, m, "%s: %s", cmd.CommandPath(), line) {
				assert.NoError(t, check(m[1], true), "%s: %s", cmd.CommandPath(), line)
			}
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(labcmd.Commands(&cli.Env{Out: io.Discard, Err: io.Discard, Data: observerpatch.Data()}))
	visit(cli.Commands(&cli.Env{Out: io.Discard, Err: io.Discard, Data: observerpatch.Data()}))
}

// What 'observer-patch status' prints on the pages is what it prints in a situation of its tests.
func TestDocumentedScreens(t *testing.T) {
	files, err := filepath.Glob("internal/cli/testdata/status/*.txt")
	require.NoError(t, err)
	var screens []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		_, screen, _ := strings.Cut(string(text), "---\n")
		screens = append(screens, screen)
	}
	n := 0
	for _, p := range pages(t) {
		for _, block := range fence.FindAllStringSubmatch(p.text, -1) {
			screen, prompted := strings.CutPrefix(block[1], "$ observer-patch status\n")
			if prompted || strings.HasPrefix(screen, "✗ ") {
				n++
				assert.Contains(t, screens, screen, p.path)
			}
		}
	}
	assert.NotZero(t, n, "screens found")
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

func TestLinks(t *testing.T) {
	for _, p := range pages(t) {
		for _, m := range link.FindAllStringSubmatch(fence.ReplaceAllString(p.text, ""), -1) {
			target, anchor, _ := strings.Cut(m[1], "#")
			if strings.Contains(target, "://") {
				continue
			}
			path := p.path
			if target != "" {
				path = filepath.Join(filepath.Dir(p.path), target)
			}
			info, err := os.Stat(path)
			if !assert.NoError(t, err, "%s links to %s", p.path, m[1]) || anchor == "" || info.IsDir() {
				continue
			}
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			assert.Contains(t, anchors(string(text)), anchor, "%s links to %s", p.path, m[1])
		}
	}
}
