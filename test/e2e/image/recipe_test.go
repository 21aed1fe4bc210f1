package image

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/openvex/go-vex/pkg/vex"
	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/deploy/image"
	"observer-patch/internal/recipe"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

// TestGravitonExample takes examples/graviton through three weeks against CNCF Distribution. Each step builds on the
// one before, so the first failure ends the test.
func TestGravitonExample(t *testing.T) {
	e := newExample(t)
	steps := []struct {
		name string
		run  func(*testing.T)
	}{
		{name: "refusals before any work", run: e.refusesEarly},
		{name: "the first release", run: e.firstRelease},
		{name: "week 1: unchanged", run: e.unchanged},
		{name: "a lost tag and signature", run: e.repairs},
		{name: "the lock alone gives the same bytes", run: e.reproduces},
		{name: "week 2: a new base", run: e.newBase},
		{name: "forged jars in the registry", run: e.refusesForgedJars},
		{name: "week 3: a new release", run: e.newRelease},
	}
	for _, step := range steps {
		require.True(t, t.Run(step.name, step.run))
	}
}

func (e *example) refusesEarly(t *testing.T) {
	e.requireRefusal(t, exit.Usage, "signing key", "--sign", e.key+".pub")

	strict := clitest.ReadFile(t, recipe.DefaultFile) + "advisories: error\n"
	require.NoError(t, os.WriteFile("strict.yaml", []byte(strict), 0o644))
	e.requireRefusal(t, exit.Refused, "CVE-2026-35554", "--file", "strict.yaml")

	// The same registry under another name has no credentials.
	anonymous := strings.Replace(e.image, "127.0.0.1", "localhost", 1)
	e.requireRefusal(t, exit.Failed, "docker login", "--push", anonymous)
}

func (e *example) firstRelease(t *testing.T) {
	result := e.runWorkflow(t)
	require.Equal(t, recipe.Compiled, result.Jars.Action)
	require.Equal(t, recipe.Pushed, result.Image.Action)

	lock := readLock(t)
	require.Equal(t, digestOf(t, e.image), lock.Image.Digest)
	require.Equal(t, digestOf(t, e.base), lock.Image.Base)
	require.Contains(t, lock.Image.Artifacts, "pkg:maven/org.eclipse.jetty/jetty-server@12.0.34")
	framework.Exec(t, "sh", "-c", `ssh-keygen -Y check-novalidate -n observer-patch -s "$0.sig" < "$0"`,
		result.Tarball.Location)

	arm64 := result.BuiltImages[0].Digest
	inTarball := framework.Exec(t, "tar", "-xOf", result.Tarball.Location, "kafka/observer-patch/openvex.json")
	for product, text := range map[string]string{
		"pkg:oci/kafka@" + arm64:                   e.attachment(t, arm64, image.VEXType),
		"pkg:generic/observer-patch-tarball@4.1.0": inTarball,
	} {
		document, err := vex.Parse([]byte(text))
		require.NoError(t, err)
		patchedJar := []string{"pkg:maven/org.apache.kafka/kafka-metadata@4.1.0"}
		require.Len(t, document.Matches("CVE-2026-33557", product, patchedJar), 1, text)
	}

	before := modificationTimes(t)
	require.Equal(t, recipe.Unchanged, e.release(t).Image.Action)
	require.Equal(t, before, modificationTimes(t), "a second run writes nothing")
	e.requireRefusal(t, exit.Usage, "--sign KEY")
}

func (e *example) unchanged(t *testing.T) {
	findings := review(t, "4.1.0")
	require.ElementsMatch(t, []recipe.FindingKind{recipe.OpenAdvisories, recipe.Unchecked}, lo.Keys(findings))

	result := e.runWorkflow(t)
	require.Empty(t, result.BuiltImages)
	require.Equal(t, recipe.Unchanged, result.Image.Action)
	require.Equal(t, recipe.Restored, result.Jars.Action, "a new runner needs the jars for the tarball")
	require.Equal(t, recipe.Unchanged, result.Lock.Action, "the tarball has the same bytes")
}

func (e *example) repairs(t *testing.T) {
	digest := digestOf(t, e.image)
	signature := e.tagFor(digest, ".sig")
	require.NoError(t, crane.Delete(e.repository+"@"+digestOf(t, signature)))
	_, err := crane.Digest(signature)
	require.Error(t, err)
	require.NoError(t, crane.Copy(e.base, e.image))
	require.NoError(t, os.Remove("dist/observer-patch.tgz.sig"))

	result := e.release(t)
	require.Equal(t, recipe.Repaired, result.Image.Action)
	require.Equal(t, recipe.Repaired, result.Tarball.Action)
	require.Equal(t, digest, digestOf(t, e.image))
	require.NotEmpty(t, digestOf(t, signature))
}

func (e *example) reproduces(t *testing.T) {
	tier.Long(t)
	require.NoError(t, os.RemoveAll("dist"))

	elsewhere := e.repository + "/recompiled/kafka:1"
	require.Equal(t, recipe.Compiled, e.release(t, "--push", elsewhere).Jars.Action)
	require.Equal(t, digestOf(t, e.image), digestOf(t, elsewhere))
}

func (e *example) newBase(t *testing.T) {
	old := digestOf(t, e.image)
	e.pushBase(t, "patched operating system")
	require.Contains(t, review(t, "4.1.0"), recipe.NewerBase)

	elsewhere := e.repository + "/rebuilt/kafka:1"
	require.Equal(t, recipe.Pushed, e.release(t, "--push", elsewhere).Image.Action)
	require.Equal(t, old, digestOf(t, elsewhere), "without --update, the locked base gives the same bytes")

	result := e.runWorkflow(t)
	require.Equal(t, recipe.Restored, result.Jars.Action)
	require.Equal(t, digestOf(t, e.base), result.BuiltImages[0].Base)
	require.NotEqual(t, old, digestOf(t, e.image))
}

func (e *example) refusesForgedJars(t *testing.T) {
	require.NoError(t, os.RemoveAll("dist"))
	require.NoError(t, crane.Copy(e.base, e.tagFor(readLock(t).Jars.Digest, ".bundle")))
	e.requireRefusal(t, exit.Integrity, "jars.digest", "--sign", e.key)
}

func (e *example) newRelease(t *testing.T) {
	matrix, err := clitest.Env(nil, nil).Matrix()
	require.NoError(t, err)
	line, err := matrix.Select("~4.1")
	require.NoError(t, err)
	newer := line[len(line)-1].String()
	// This fills the cache for the review.
	clitest.MustRun(t, "apply", "--no-gradle", newer, "--with-patch", "patches/jwt.diff", "--dry-run")

	findings := review(t, newer)
	require.Contains(t, findings, recipe.NewerRelease)
	require.Equal(t, []string{"patches[0].file"}, findings[recipe.ObsoleteBackport])
	require.Contains(t, findings[recipe.ObsoleteLibrary], "libraries.org.lz4:lz4-java")

	// The backport goes, and the obsolete library stays as a family, which the new base fulfills.
	e.publishKafka(t, newer)
	clitest.ReplaceInFile(t, recipe.DefaultFile, `4\.1\.0`, newer)
	clitest.ReplaceInFile(t, recipe.DefaultFile, `patches:\n.*\n`, "")
	clitest.ReplaceInFile(t, recipe.DefaultFile, `org\.lz4:.*`, "at.yawk.lz4: 1.10.1")
	e.requireRefusal(t, exit.Usage, "observer-patch.yaml:2: kafka:", "--sign", e.key)

	result := e.runWorkflow(t)
	require.Equal(t, recipe.Compiled, result.Jars.Action)
	require.Equal(t, result.Image.Digest, digestOf(t, e.repository+":"+newer+"-observer"))
	require.FileExists(t, "dist/observer-patch/kafka_2.13-"+newer+".jar")
	require.Contains(t, review(t, newer)[recipe.ObsoleteLibrary], "libraries.at.yawk.lz4")
}
