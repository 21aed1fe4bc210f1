//go:build linux

// A test selects its suite by calling package tier. A shard is a named suite of slow tests that runs as its own CI job.
// These tests check that the CI scripts run every test.

package ci

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/tier"
)

// The suites that select-tests treats differently from the others.
const (
	defaultSuite = "test"
	// repeatingSuite runs tests of other suites again, with more inputs.
	repeatingSuite = "exhaustive"
	// fuzzSuite is run by ci/fuzz instead.
	fuzzSuite = "fuzz"
)

// The test derives the expected suites with Go's parser, independently of how ci/select-tests reads the source.
func TestEveryTestIsInExactlyOneSuite(t *testing.T) {
	t.Chdir("..")
	require.FileExists(t, "ci/select-tests") // lets Go's test cache notice changes to the script
	selections := map[string]selection{}
	for _, suite := range append(shards(t), defaultSuite, "ci", "bench") {
		if suite != fuzzSuite {
			selections[suite] = selectTests(t, suite)
		}
	}

	tests := declaredTests(t)
	require.NotEmpty(t, tests)
	for _, test := range tests {
		var selectedBy []string
		for suite, s := range selections {
			if s.selects(test) {
				selectedBy = append(selectedBy, suite)
			}
		}
		if _, isKnown := selections[test.suites[0]]; !isKnown {
			t.Errorf("%s in %s asks for the shard %q; use one of %v",
				test.name, test.pkg, test.suites[0], lo.Without(shards(t), fuzzSuite))
		} else if len(selectedBy) != len(test.suites) || !lo.Every(selectedBy, test.suites) {
			t.Errorf("%s in %s asks for %v, but is selected by %v; rename it if a test of another suite has the same name",
				test.name, test.pkg, test.suites, selectedBy)
		}
	}
}

func TestWeeklyWorkflowRunsEveryShard(t *testing.T) {
	t.Chdir("..")
	text, err := os.ReadFile(".github/workflows/test-all.yml")
	require.NoError(t, err)
	var workflow struct {
		Jobs map[string]struct {
			Strategy struct{ Matrix struct{ Target []string } }
		}
	}
	require.NoError(t, yaml.Unmarshal(text, &workflow))

	for _, shard := range shards(t) {
		assert.Contains(t, workflow.Jobs["shard"].Strategy.Matrix.Target, "test-"+shard,
			"add the shard to .github/workflows/test-all.yml")
	}
}

// TestSuiteScripts runs ci/test and ci/test-all in small repositories. $ROOT is this repository.
func TestSuiteScripts(t *testing.T) {
	tier.CI(t)
	runScript(t, "testdata/suite.txtar", "testdata/resume.txtar")
}

// shards returns the value of SHARDS in ci/shards.mk.
func shards(t *testing.T) []string {
	text, err := os.ReadFile("ci/shards.mk")
	require.NoError(t, err)
	match := regexp.MustCompile(`(?m)^SHARDS = (.+)$`).FindSubmatch(text)
	require.NotNil(t, match)
	return strings.Fields(string(match[1]))
}

// selection is the output of select-tests: packages, and the pattern of either -run or -skip.
type selection struct {
	packages []string
	pattern  *regexp.Regexp
	skips    bool
}

func selectTests(t *testing.T, suite string) selection {
	out, err := runIn(t, "", nil, "ci/select-tests", suite)
	require.NoError(t, err, out)
	args := strings.Fields(out)
	flag, pattern, _ := strings.Cut(args[0], "=")
	require.Contains(t, []string{"-run", "-skip"}, flag)
	return selection{packages: args[1:], pattern: regexp.MustCompile(pattern), skips: flag == "-skip"}
}

func (s selection) selects(test declaredTest) bool {
	return slices.Contains(s.packages, test.pkg) && s.pattern.MatchString(test.name) != s.skips
}

// declaredTest is a top-level test and the suites that it selects by calling package tier.
type declaredTest struct {
	pkg    string
	name   string
	suites []string
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// declaredTests returns every test of the repository. It also fails t for each call of package tier that is in the
// wrong place.
func declaredTests(t *testing.T) (tests []declaredTest) {
	require.NoError(t, fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.Name() == "testdata" || slices.Contains([]string{".git", "bin", "dist"}, name) && entry.IsDir() {
			return fs.SkipDir
		}
		if path.Ext(name) != ".go" {
			return nil
		}

		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for _, declaration := range file.Decls {
			function, isFunction := declaration.(*ast.FuncDecl)
			if !isFunction || function.Body == nil {
				continue
			}

			test := declaredTest{pkg: "./" + path.Dir(name), name: function.Name.Name, suites: suitesOf(t, name, function)}
			if strings.HasSuffix(name, "_test.go") && function.Recv == nil && testName.MatchString(test.name) &&
				test.name != "TestMain" {
				tests = append(tests, test)
			} else {
				assert.Equal(t, []string{usualSuite(name)}, test.suites, "%s in %s: only a test can choose a suite",
					test.name, name)
			}
		}
		return nil
	}))
	return tests
}

// infrastructure lists the directories whose tests check the scripts, the lab or the test framework.
var infrastructure = []string{
	"ci/", "test/bench/", "test/cmd/", "test/evidence/", "test/framework/", "test/robustness/",
}

// usualSuite returns the suite of the tests in a file that do not choose one.
func usualSuite(file string) string {
	if slices.ContainsFunc(infrastructure, func(dir string) bool { return strings.HasPrefix(file, dir) }) {
		return "ci"
	}
	return defaultSuite
}

func suitesOf(t *testing.T, file string, function *ast.FuncDecl) []string {
	suite := usualSuite(file)
	isRepeated := false
	ast.Inspect(function.Body, func(node ast.Node) bool {
		switch tierFunction(node) {
		case "All", "Choose":
			isRepeated = true
			return true
		case "CI":
			suite = "ci"
		case "Benchmark":
			suite = "bench"
		case "Shard":
			literal, isLiteral := node.(*ast.CallExpr).Args[1].(*ast.BasicLit)
			require.True(t, isLiteral, "%s: the name of a shard must be a string literal", function.Name)
			suite, _ = strconv.Unquote(literal.Value) // the compiler has checked it
		default:
			return true
		}
		if node.Pos() != function.Body.List[0].Pos() {
			t.Errorf("%s: tier.%s must be the first statement of the test", function.Name, tierFunction(node))
		}
		return true
	})

	if isRepeated && suite != repeatingSuite {
		return []string{suite, repeatingSuite}
	}
	return []string{suite}
}

// tierFunction returns the name of the function of package tier that node calls, or "".
func tierFunction(node ast.Node) string {
	call, isCall := node.(*ast.CallExpr)
	if !isCall {
		return ""
	}
	function := call.Fun
	if generic, isGeneric := function.(*ast.IndexExpr); isGeneric {
		function = generic.X
	}
	if selector, isSelector := function.(*ast.SelectorExpr); isSelector {
		if pkg, isName := selector.X.(*ast.Ident); isName && pkg.Name == "tier" {
			return selector.Sel.Name
		}
	}
	return ""
}
