// A recipe is the YAML file from which 'observer-patch release' builds an image. The sentinel is the command that
// checks a recipe for new CVEs, Kafka versions and base images.

package image

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/recipe"
	"observer-patch/internal/upstream/advisory"
	"observer-patch/internal/upstream/cache"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

// TestGravitonExample simulates several weekly runs of the workflow in examples/graviton against a real registry (CNCF
// Distribution). It changes inputs such as the known CVEs between the runs, and checks what each run publishes or
// reports. Each step depends on the previous one, so the first failure ends the test.
func TestGravitonExample(t *testing.T) {
	tier.Shard(t, "images")
	e := newExample(t)
	steps := []struct {
		name string
		run  func(*testing.T)
	}{
		{name: "a bad key or missing credentials are reported before compiling", run: e.refusesEarly},
		{name: "the first release", run: e.firstRelease},
		{name: "trivy applies the VEX", run: e.trivyAppliesVEX},
		{name: "a run without changes publishes nothing", run: e.quietWeek},
		{name: "a new CVE fails the workflow", run: e.newCVE},
		{name: "an expired CVE acceptance fails the workflow", run: e.expiredAcceptance},
		{name: "a modified Kafka tarball is not published", run: e.changedTarball},
		{name: "a failed smoke test keeps its output and the report of CVEs", run: e.failedSmokeTest},
		{name: "a build with an empty cache reproduces the image", run: e.reproduces},
		{name: "a new base image causes a rebuild", run: e.newBase},
		{name: "backports and libraries that an upgrade makes obsolete are reported", run: e.obsoleteAfterUpgrade},
		{name: "an untested Kafka version needs a pinned digest", run: e.untestedVersion},
	}
	for _, step := range steps {
		require.True(t, t.Run(step.name, step.run))
	}
}

func (e *example) refusesEarly(t *testing.T) {
	noJDK := "--jdk=" + t.TempDir() // an attempt to compile would fail with a different message
	e.requireRefusal(t, exit.Usage, "signing key", "--sign", e.key+".pub", noJDK)

	// The same registry under another name has no credentials.
	anonymous := strings.Replace(e.image, "127.0.0.1", "localhost", 1)
	e.requireRefusal(t, exit.Failed, "docker login", "--push", anonymous, noJDK)
}

func (e *example) firstRelease(t *testing.T) {
	result := e.runWorkflow(t).requireSuccess(t)
	require.Equal(t, recipe.Pushed, result.Image.Action)

	lock := readLock(t)
	require.Equal(t, digestOf(t, e.image), lock.Image.Digest)
	require.Equal(t, digestOf(t, e.base), lock.Image.Base)
	require.Contains(t, lock.Image.Artifacts, "pkg:maven/at.yawk.lz4/lz4-java@1.11.2")
	require.Contains(t, clitest.ReadFile(t, result.VEX.Location), backportedCVE)
	framework.Exec(t, "sh", "-c", `ssh-keygen -Y check-novalidate -n observer-patch -s "$0.sig" < "$0"`,
		result.Tarball.Location)

	before := modificationTimes(t)
	require.Equal(t, recipe.Unchanged, e.release(t).Image.Action)
	require.Equal(t, before, modificationTimes(t), "a second run writes nothing")
	e.requireRefusal(t, exit.Usage, "--sign KEY")
}

func (e *example) quietWeek(t *testing.T) {
	commit := framework.Exec(t, "git", "rev-parse", "origin/main")

	require.Equal(t, recipe.Unchanged, e.runWorkflow(t).requireSuccess(t).Image.Action)
	require.Equal(t, commit, framework.Exec(t, "git", "rev-parse", "origin/main"))

	// A registry with immutable tags would reject a second write of the attestation.
	attestation := digestOf(t, e.attestationOf(t, e.image))
	require.NoError(t, os.Remove(vexFile))
	require.NotEmpty(t, e.release(t).BuiltImages)
	require.Equal(t, attestation, digestOf(t, e.attestationOf(t, e.image)))

	require.Equal(t, exit.Failed, e.run(t, "sentinel", "recipe", "--osv-url", "http://"+e.repository).Code,
		"the check must fail if the OSV vulnerability database is unavailable")
}

func (e *example) newCVE(t *testing.T) {
	const id = "CVE-2099-0001"
	e.inOSV.Store(id)

	news := e.runWorkflow(t).requireOneFinding(t)
	require.Equal(t, recipe.OpenAdvisory, news.Kind)
	require.Equal(t, id, news.CVE)

	// OSV keeps reporting the CVE, so the later runs verify that an accepted CVE no longer fails the workflow.
	editRecipe(t, `accept:\n`, "accept:\n  - {cve: "+id+", reason: It is made up}\n")
	require.Equal(t, recipe.Unchanged, e.release(t).Lock.Action, "accepting a CVE must not change the lock file")
}

func (e *example) expiredAcceptance(t *testing.T) {
	restoreAfter(t, recipe.DefaultFile)
	editRecipe(t, "9999-12-31", "2000-01-01")

	news := e.runWorkflow(t).requireOneFinding(t)
	require.Equal(t, recipe.ExpiredAcceptance, news.Kind)
	require.Equal(t, acceptedCVE, news.CVE)

	editRecipe(t, `\z`, "advisories: error\n")
	e.requireRefusal(t, exit.Refused, acceptedCVE, "--sign", e.key)
	editRecipe(t, "2000-01-01", "9999-12-31")
	require.Equal(t, recipe.Unchanged, e.release(t).Image.Action)
}

func (e *example) changedTarball(t *testing.T) {
	published := digestOf(t, e.image)
	lock := clitest.ReadFile(t, "observer-patch.lock")
	restoreAfter(t, e.tarball)
	restoreAfter(t, "upstream/kafka.tgz")
	clitest.ReplaceInFile(t, filepath.Join(filepath.Dir(e.tarball), "kafka/bin/kafka-server-start.sh"), `\z`, "altered")
	e.packKafka(t)

	week := e.runWorkflow(t)
	require.Equal(t, exit.Integrity, week.steps["lock"].Code, week.steps["lock"].Stderr)
	require.Contains(t, week.steps, "sentinel")
	require.NotContains(t, week.steps, "publish")
	require.Equal(t, published, digestOf(t, e.image))
	require.Equal(t, lock, clitest.ReadFile(t, "observer-patch.lock"))
}

// failedSmokeTest runs the step with the smoke test, which fails because the base has no Java.
func (e *example) failedSmokeTest(t *testing.T) {
	requireContainers(t)
	e.runsSmoke = true
	defer func() { e.runsSmoke = false }()

	week := e.runWorkflow(t)

	require.Equal(t, "smoke", week.failed)
	require.NotEmpty(t, week.uploaded["output.txt"])
	require.NotEmpty(t, outputOf[[]recipe.Finding](t, week.steps["sentinel"]))
	require.NotContains(t, week.steps, "publish")
}

// reproduces runs the workflow with unchanged inputs and an empty cache.
func (e *example) reproduces(t *testing.T) {
	t.Setenv(cache.Variable, t.TempDir())

	result := e.release(t)
	require.Equal(t, recipe.Compiled, result.Jars.Action)
	require.Equal(t, recipe.Unchanged, result.Image.Action)
}

func (e *example) newBase(t *testing.T) {
	old := digestOf(t, e.image)
	e.pushBase(t, "patched operating system")
	require.Contains(t, e.review(t, exampleVersion), recipe.NewerBase)

	elsewhere := e.repository + "/rebuilt/kafka:1"
	require.Equal(t, recipe.Pushed, e.release(t, "--push", elsewhere).Image.Action)
	require.Equal(t, old, digestOf(t, elsewhere), "without --update, the locked base gives the same bytes")

	result := e.runWorkflow(t).requireSuccess(t)
	require.Equal(t, digestOf(t, e.base), result.BuiltImages[0].Base)
	require.NotEqual(t, old, digestOf(t, e.image))
}

// obsoleteAfterUpgrade sets the recipe to an older Kafka version, whose CVEs the example's version fixes.
func (e *example) obsoleteAfterUpgrade(t *testing.T) {
	clitest.ReplaceInFile(t, filepath.Join(e.data, advisory.FileName), `4\.3\.2`, exampleVersion)
	editRecipe(t, `(?m)^kafka: .*`, "kafka: 4.2.1")
	editRecipe(t, `lz4:lz4-java: .*`, "lz4: 1.10.2")
	e.requireRefusal(t, exit.Usage, "observer-patch.yaml:2: kafka:", "--sign", e.key)

	findings := e.review(t, exampleVersion)
	require.Equal(t, "patches[0].file", findings[recipe.ObsoleteBackport].Key)
	require.Equal(t, "libraries.at.yawk.lz4", findings[recipe.ObsoleteLibrary].Key)
}

// untestedVersion upgrades, as the sentinel recommends, to a Kafka version that the tool knows only as the fix for a
// CVE.
func (e *example) untestedVersion(t *testing.T) {
	clitest.RemoveVersion(t, e.data, exampleVersion)
	require.Equal(t, 1, e.review(t, exampleVersion)[recipe.NewerRelease].Fixes)

	editRecipe(t, `(?m)^kafka: .*`, "kafka: "+exampleVersion)
	editRecipe(t, `patches:\n.*\n`, "")
	refusal := e.requireRefusal(t, exit.Refused, "\nupstream: ", "--update", "--no-push")
	_, linesToPaste, _ := strings.Cut(refusal, "\nsource: ")
	editRecipe(t, `(?m)^source: .*\n`, "source: "+linesToPaste)

	old := digestOf(t, e.image)
	require.Equal(t, recipe.ObsoleteLibrary, e.runWorkflow(t).requireOneFinding(t).Kind, "the new base has that lz4-java")
	require.NotEqual(t, old, digestOf(t, e.image))

	// The digest in the recipe must be verified even though the jars are now in the cache and in the lock file.
	editRecipe(t, `upstream: .*`, "upstream: sha256:"+strings.Repeat("0", 64))
	e.requireRefusal(t, exit.Integrity, "upstream: ", "--update", "--sign", e.key)
	editRecipe(t, `upstream: .*`, "")
	e.requireRefusal(t, exit.Refused, linesToPaste, "--update", "--sign", e.key)
}
