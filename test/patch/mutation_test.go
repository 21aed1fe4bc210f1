package patch_test

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/dirhash"

	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/test/evidence"
	"observer-patch/test/evidence/worktree"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/tier"
)

// TestHookMutants injects each [mutant], a deliberate defect, into the patch, and checks that a Java test then fails.
// Such a mutant is "killed". With -update, the test stores the results in evidence/, and skips the mutants that are
// already recorded there as killed with the current patch and tests.
func TestHookMutants(t *testing.T) {
	tier.Shard(t, "mutants")
	t.Parallel()
	results := openMutationResults(t)
	results.store(t)
	for _, b := range mutatedBuilds() {
		pending := lo.Reject(mutants[b], func(m mutant, _ int) bool { return results.killed(m.on(b)) })
		t.Logf("%s: %d of %d mutants to run", b, len(pending), len(mutants[b]))
		if len(pending) == 0 {
			continue
		}
		t.Run(string(b.profile)+"/"+b.version, func(t *testing.T) {
			runner := newMutantRunner(t, b, pending)
			for _, m := range pending {
				t.Run(m.hook, func(t *testing.T) {
					outcome := evidence.Invalid // recorded if runner.run aborts the test
					defer func() { results.record(t, m.on(b), outcome) }()
					outcome = runner.run(t, m)
					require.Equal(t, evidence.Killed, outcome, m.test)
				})
			}
		})
	}
}

// mutantRunner keeps the compilers for one build running, and recompiles only the files that a mutant changes.
type mutantRunner struct {
	harness  *harness
	inputs   compile.Inputs
	plan     *patch.Plan
	server   *compile.Server
	baseline map[string][]byte // the unmutated classes
}

// newMutantRunner compiles the unmutated patch, and requires that the mutants' tests pass with it.
func newMutantRunner(t *testing.T, b build, pending []mutant) *mutantRunner {
	h, in, plan := compileInputs(t, b)
	server, err := compile.Start(t.Context(), in.JDK, in.Scalac)
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = server.Stop() })
	r := &mutantRunner{harness: h, inputs: in, plan: plan, server: server}
	r.baseline = r.compile(t, plan.Tree.Files)
	h.prependClasses(t, r.baseline)
	extra := map[string][]string{
		brokerVersion:    {"controller", "partition", "channel"},
		zooKeeperVersion: {"zookeeper"},
		"4.3.1":          {"channel"},
		"4.4.0":          {"controller"},
	}
	h.compileTests(t, append(extra[b.version], "rules")...)
	var tests []string
	for _, m := range pending {
		tests = append(tests, m.test)
	}
	h.requirePass(t, tests...)
	return r
}

// compile returns the baseline's classes, overlaid with those of files.
func (r *mutantRunner) compile(t *testing.T, files []patch.File) map[string][]byte {
	classes := map[string][]byte{}
	maps.Copy(classes, r.baseline)
	for _, module := range r.inputs.Modules() {
		unit := compile.Unit{
			Module:      module,
			Precompiled: classes,
			Classpath:   r.inputs.ClasspathOf(module),
			Options:     r.inputs.Options(module),
		}
		// Disable the optimizer, which would inline unmutated code into other files.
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
func (r *mutantRunner) run(t *testing.T, m mutant) evidence.MutantOutcome {
	var changed []patch.File
	for i, f := range m.apply(t, r.plan) {
		if !bytes.Equal(f.After, r.plan.Tree.Files[i].After) {
			changed = append(changed, f)
		}
	}
	h := *r.harness
	h.prependClasses(t, r.compile(t, changed))
	result := h.junit(t, m.test)
	if result.passed {
		return evidence.Survived
	}
	require.NotEmpty(t, result.failures(), result.output)
	for _, failure := range result.failures() {
		thrown := failure.exception()
		require.Equal(t, "org.opentest4j.AssertionFailedError", thrown.Type, result.output)
		// Rule out linkage errors, which can also fail an assertion about exceptions but do not detect the defect.
		require.NotRegexp(t, `java\.lang\.(NoSuch\w+|NoClassDefFound|AbstractMethod|IllegalAccess|Verify)Error`, thrown.Trace)
		t.Log(thrown.Message)
	}
	return evidence.Killed
}

// mutationResults holds the outcome of each mutant.
type mutationResults struct {
	evidence.Mutation
	commit worktree.Commit
}

// openMutationResults returns the stored results that are still valid. All other mutants are marked as not run.
func openMutationResults(t *testing.T) *mutationResults {
	var stored evidence.Mutation
	r := &mutationResults{commit: beginRecording(t, &stored)}
	for _, b := range mutatedBuilds() {
		plan, _ := planOf(t, b)
		r.Patches = append(r.Patches, testedPatch(t, plan))
	}

	forgetIfTestsChanged(t, &stored)
	r.Tests = stored.Tests
	r.Results = everyMutant(stored.Reusable(r.Patches))
	return r
}

// forgetIfTestsChanged discards results that were obtained with other Java tests than the present ones.
func forgetIfTestsChanged(t *testing.T, stored *evidence.Mutation) {
	digest, err := dirhash.HashDir("testdata/java", "", dirhash.DefaultHash)
	require.NoError(t, err)
	if stored.Tests != digest {
		stored.Tests, stored.Results = digest, nil
	}
}

// of returns the result of one of the mutants.
func (r *mutationResults) of(m evidence.Mutant) *evidence.MutantResult {
	i := slices.IndexFunc(r.Results, func(result evidence.MutantResult) bool { return result.Mutant == m })
	return &r.Results[i]
}

func (r *mutationResults) killed(m evidence.Mutant) bool { return r.of(m).Outcome == evidence.Killed }

func (r *mutationResults) record(t *testing.T, m evidence.Mutant, outcome evidence.MutantOutcome) {
	*r.of(m) = evidence.MutantResult{Mutant: m, Outcome: outcome, Origin: evidence.NewOrigin(r.commit)}
	r.store(t)
}

func (r *mutationResults) store(t *testing.T) {
	if golden.Updating() {
		require.NoError(t, evidence.StoreSuite(evidenceDir, r.Mutation))
	}
}
