//go:build mutation

package patchtest_test

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
)

var (
	mutationDir  = flag.String("mutations", "", "directory of results to resume from; empty: run every mutant")
	mutationPage = flag.String("mutation-page", "", "Markdown file to generate from the results")
)

const (
	killed   = "killed"
	survived = "**survived**"
	invalid  = "**invalid**"
	notRun   = "not run"
)

// TestHookMutants runs the mutants that have not yet been killed with the current patch and tests.
func TestHookMutants(t *testing.T) {
	results := openMutationResults(t)
	results.writePage(t)
	for _, version := range slices.Sorted(maps.Keys(mutants)) {
		pending := slices.DeleteFunc(slices.Clone(mutants[version]), func(m mutant) bool {
			return strings.HasPrefix(results.load(version, m), killed)
		})
		t.Logf("%s: %d of %d mutants to run", version, len(pending), len(mutants[version]))
		if len(pending) == 0 {
			continue
		}
		t.Run(version, func(t *testing.T) {
			runner := newMutantRunner(t, version, pending)
			for _, m := range pending {
				t.Run(m.hook, func(t *testing.T) {
					outcome := invalid
					defer func() { results.save(t, version, m, outcome) }()
					outcome = runner.run(t, m)
					require.Equal(t, killed, outcome, m.test)
				})
			}
		})
	}
}

// mutantRunner keeps the compilers of one release running, and recompiles only the files that a mutant changes.
type mutantRunner struct {
	harness  *harness
	inputs   compile.Inputs
	plan     *patch.Plan
	server   *compile.Server
	baseline map[string][]byte // the unmutated classes
}

// newMutantRunner compiles the unmutated patch, and requires that the mutants' tests pass with it.
func newMutantRunner(t *testing.T, version string, pending []mutant) *mutantRunner {
	h, in, plan := compileInputs(t.Context(), t, version)
	server, err := compile.Start(t.Context(), in.JDK, in.Scalac)
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = server.Stop() })
	r := &mutantRunner{harness: h, inputs: in, plan: plan, server: server}
	r.baseline = r.compile(t, plan.Tree.Files)
	h.prependClasses(t, r.baseline)
	extra := map[string][]string{brokerRelease: {"controller", "partition"}, zooKeeperRelease: {"zookeeper"}}
	h.compileTests(t.Context(), t, append(extra[version], "rules")...)
	var tests []string
	for _, m := range pending {
		tests = append(tests, m.test)
	}
	report, passed := h.junit(t.Context(), t, tests...)
	require.True(t, passed, "tests fail without a mutation: %s", report)
	return r
}

// compile returns the baseline's classes, overlaid with those of files.
func (r *mutantRunner) compile(t *testing.T, files []patch.File) map[string][]byte {
	classes := map[string][]byte{}
	maps.Copy(classes, r.baseline)
	for _, module := range []string{"metadata", "core"} {
		unit := compile.Unit{
			Module: module, Precompiled: classes, Classpath: r.inputs.ClasspathOf(module), Options: r.inputs.Options(module),
		}
		// The optimizer would inline unmutated code into other files.
		unit.Options.ScalaFlags = slices.DeleteFunc(slices.Clone(unit.Options.ScalaFlags), func(option string) bool {
			return strings.HasPrefix(option, "-opt")
		})
		for _, f := range files {
			if strings.HasPrefix(f.Path, module+"/") {
				unit.Files = append(unit.Files, compile.Source{Path: f.Path, Text: f.After})
			}
		}
		if len(unit.Files) > 0 {
			out, err := r.server.Compile(t.Context(), unit)
			require.NoError(t, err, "a mutant must compile; use a substitution for a hook that others depend on")
			maps.Copy(classes, out.Classes)
		}
	}
	return classes
}

// run returns killed or survived. It stops the test if the mutant fails in any way other than an assertion.
func (r *mutantRunner) run(t *testing.T, m mutant) string {
	var changed []patch.File
	for i, f := range m.apply(t, r.plan) {
		if !bytes.Equal(f.After, r.plan.Tree.Files[i].After) {
			changed = append(changed, f)
		}
	}
	h := *r.harness
	h.prependClasses(t, r.compile(t, changed))
	report, passed := h.junit(t.Context(), t, m.test)
	if passed {
		return survived
	}
	require.NotRegexp(t, `java\.lang\.(NoSuch\w+|NoClassDefFound|AbstractMethod|IllegalAccess|Verify)Error`, report)
	_, assertion, found := strings.Cut(report, "=> org.opentest4j.AssertionFailedError: ")
	require.True(t, found, "no assertion failed: %s", report)
	t.Log(strings.SplitN(assertion, "\n", 2)[0])
	return killed
}

// mutationResults stores the outcome of each mutant that has run.
type mutationResults struct {
	dir     string // has a file per mutant, with the last cells of its table row
	patches string // a Markdown list of the digests of the tested patches
}

// openMutationResults selects a subdirectory by a digest of the patch and the tests, so that no stale result counts.
func openMutationResults(t *testing.T) mutationResults {
	var patches string
	for _, version := range slices.Sorted(maps.Keys(mutants)) {
		plan, _ := planOf(t.Context(), t, version)
		patches += describePatch(t, version, plan)
	}
	digest := sha256.New()
	for _, root := range []string{"../../anchors", "../../patches", "testdata/java"} {
		require.NoError(t, filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			text, err := os.ReadFile(name)
			fmt.Fprintf(digest, "%q %q\n", name, text)
			return err
		}))
	}
	dir := filepath.Join(cmp.Or(*mutationDir, t.TempDir()), fmt.Sprintf("%.8x", digest.Sum(nil)))
	require.NoError(t, os.MkdirAll(dir, 0o755))
	return mutationResults{dir, patches}
}

func (r mutationResults) path(version string, m mutant) string {
	return filepath.Join(r.dir, fmt.Sprintf("%s-%s-%.4x", version, m.hook, sha256.Sum256(fmt.Append(nil, m))))
}

func (r mutationResults) load(version string, m mutant) string {
	if cells, _ := os.ReadFile(r.path(version, m)); len(cells) > 0 {
		return string(cells)
	}
	return notRun + " |"
}

func (r mutationResults) save(t *testing.T, version string, m mutant, outcome string) {
	cells := outcome + " | " + time.Now().UTC().Format(time.DateOnly)
	require.NoError(t, os.WriteFile(r.path(version, m), []byte(cells), 0o644))
	r.writePage(t)
}

const mutationPageFormat = "# Mutation testing\n\nGenerated by `make mutation`, which resumes an interrupted run." + `

**%d of %d mutants killed**, %d not run. Each of the patch's %d hooks has a mutant; a unit test enforces that.

A mutant omits one hook. If other hooks need it to compile, the mutant changes one of its expressions instead. It is
killed if its test passes with the unmodified patch and fails an assertion with the mutant. Compile and linkage errors
do not count. The tests run in process, without a cluster. The result shows that every hook is tested, not that every
branch is.

| hook | release | mutation | test | result | date (UTC) |
| --- | --- | --- | --- | --- | --- |
%s
The unmodified patches, as in outputs.lock:

%s`

func (r mutationResults) writePage(t *testing.T) {
	if *mutationPage == "" {
		return
	}
	var rows []string
	hooks := map[string]bool{}
	outcomes := map[string]int{}
	for version, list := range mutants {
		for _, m := range list {
			cells := r.load(version, m)
			outcome, _, _ := strings.Cut(cells, " |")
			outcomes[outcome]++
			hooks[m.hook] = true
			rows = append(rows, fmt.Sprintf("| %s | %s |\n", m.cells(version), cells))
		}
	}
	slices.Sort(rows)
	text := fmt.Appendf(nil, mutationPageFormat,
		outcomes[killed], len(rows), outcomes[notRun], len(hooks), strings.Join(rows, ""), r.patches)
	require.NoError(t, os.WriteFile(*mutationPage, text, 0o644))
}
