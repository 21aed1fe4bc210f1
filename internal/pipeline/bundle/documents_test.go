package bundle

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/pipeline/proof"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/tier"
)

func contents() Contents {
	v := semver.MustParse("4.1.0")
	core := maven.Artifact{
		Coordinates: maven.Coordinates{
			Group:     "org.apache.kafka",
			Artifact:  "kafka_2.13",
			Version:   "4.1.0",
			Extension: "jar",
		},
		SHA256: strings.Repeat("a", 64),
	}
	zstd := maven.Artifact{
		Coordinates: maven.Coordinates{
			Group:     "com.github.luben",
			Artifact:  "zstd-jni",
			Version:   "1.5.6-10",
			Extension: "jar",
		},
		SHA256: strings.Repeat("b", 64),
	}
	return Contents{
		Inputs: compile.Inputs{
			JDK:       toolchain.JDK{Version: "17.0.1"},
			Classpath: []maven.Artifact{core, zstd},
			Target: versions.Target{
				Release: versions.Release{Version: v, Scala: []string{"2.13"}},
				Mode:    versions.KRaft,
				Scala:   "2.13",
			},
			Tree: patch.Tree{Files: []patch.File{
				{
					Path:   "core/src/main/scala/A.scala",
					Before: []byte("a\n"),
					After:  []byte("b\na\n"),
					Edits: []patch.Edit{
						{Owner: "hook", OldLines: patch.Lines{First: 1}, NewLines: patch.Lines{First: 1, Count: 1}},
					},
				},
				{
					Path:  "core/src/main/scala/B.scala",
					After: []byte("b\n"),
					Edits: []patch.Edit{
						{Owner: "ids", OldLines: patch.Lines{First: 1}, NewLines: patch.Lines{First: 1, Count: 1}},
					},
				},
			}},
		},
		Diff:        []byte("diff\n"),
		Tool:        "test",
		PatchDigest: strings.Repeat("c", 64),
		Jars: []Jar{
			{
				Name:    "kafka_2.13-4.1.0.jar",
				Module:  "core",
				SHA256:  strings.Repeat("d", 64),
				Release: core.SHA256,
				Added:   []string{"B.class"},
			},
		},
		Notice:  []byte("Upstream\nCopyright somebody.\n"),
		License: []byte("license\n"),
	}
}

func TestNoticeListsModifications(t *testing.T) {
	c := contents()
	text := c.notice()
	assert.True(t, bytes.HasPrefix(text, c.Notice))
	for _, want := range []string{
		"MODIFIED", "modified core/src/main/scala/A.scala", "added core/src/main/scala/B.scala",
		"observer-patch for Apache Kafka",
	} {
		assert.Contains(t, string(text), want)
	}
}

func TestUnknownLicenseFails(t *testing.T) {
	c := contents()
	c.Inputs.Classpath = append(c.Inputs.Classpath, maven.Artifact{
		Coordinates: maven.Coordinates{Group: "org.unheard", Artifact: "of", Version: "1"},
	})
	_, err := c.documents(&proof.Verdict{})
	assert.ErrorContains(t, err, "org.unheard:of: unknown license")
}

func TestLockedArtifactsHaveLicenses(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "versions.lock"))
	require.NoError(t, err)
	lock, err := versions.ReadLock(text, "versions.lock")
	require.NoError(t, err)
	c := contents()
	for _, r := range lock.Releases {
		for use, list := range r.Uses {
			if !strings.HasPrefix(use, "classpath/") {
				continue
			}
			for _, a := range list {
				c.Classpath = append(c.Classpath, maven.Artifact{Coordinates: a})
			}
		}
	}
	resolveLicenses(t, &c, maven.LocalRepositories())
	for _, a := range c.Classpath {
		_, err := c.licensesOf(a.Coordinates)
		assert.NoError(t, err)
	}
}

func resolveLicenses(t *testing.T, c *Contents, repositories []string) {
	t.Helper()
	store, err := cache.Open(t.TempDir())
	require.NoError(t, err)
	c.Log = slog.New(slog.DiscardHandler)
	require.NoError(t, c.ResolveLicenses(t.Context(), &maven.Resolver{Cache: store, Repositories: repositories}))
}

func TestNewDependencyGetsLicenseFromPOM(t *testing.T) {
	tier.Shard(t, "maven")
	c := contents()
	c.Classpath = append(c.Classpath, maven.Artifact{
		Coordinates: maven.Coordinates{Group: "org.hamcrest", Artifact: "hamcrest", Version: "2.2"},
	})
	resolveLicenses(t, &c, nil) // through mvn
	text, err := c.sbom()
	require.NoError(t, err)
	assert.Contains(t, string(text), `"name": "BSD License 3"`)
}

func TestSBOMComponents(t *testing.T) {
	c := contents()
	text, err := c.sbom()
	require.NoError(t, err)
	var bom cdx.BOM
	require.NoError(t, cdx.NewBOMDecoder(bytes.NewReader(text), cdx.BOMFileFormatJSON).Decode(&bom))
	assert.Equal(t, cdx.SpecVersion1_6, bom.SpecVersion)
	assert.Regexp(t, `^urn:uuid:[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`, bom.SerialNumber)
	require.Len(t, *bom.Components, 2)
	assert.NotEmpty(t, bom.Metadata.Timestamp)
	for _, component := range *bom.Components {
		assert.NotEmpty(t, component.Supplier.Name)
		assert.Contains(t, *(*bom.Dependencies)[0].Dependencies, component.BOMRef)
	}
	tests := []struct {
		name    string
		ref     string
		sum     string
		license string
	}{
		{
			name:    "a patched jar",
			ref:     "pkg:maven/org.apache.kafka/kafka_2.13@4.1.0#modified",
			sum:     c.Jars[0].SHA256,
			license: "Apache-2.0",
		},
		{
			name:    "a dependency",
			ref:     "pkg:maven/com.github.luben/zstd-jni@1.5.6-10",
			sum:     c.Inputs.Classpath[1].SHA256,
			license: "BSD-2-Clause",
		},
	}
	for i, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p := (*bom.Components)[i]
			assert.Equal(t, test.ref, p.BOMRef)
			assert.Equal(t, strings.TrimSuffix(test.ref, "#modified"), p.PackageURL,
				"vulnerability scanners need the package URL of the published jar")
			assert.Equal(t, test.sum, (*p.Hashes)[0].Value)
			assert.Equal(t, test.license, (*p.Licenses)[0].Expression)
		})
	}
	assert.Equal(t, c.Inputs.Classpath[0].SHA256, (*(*(*bom.Components)[0].Pedigree.Ancestors)[0].Hashes)[0].Value,
		"the changed jar names the one it was made from")
	again, err := c.sbom()
	require.NoError(t, err)
	assert.Equal(t, text, again)
}

func TestProvenanceRoundTrip(t *testing.T) {
	c := contents()
	text, err := c.provenance()
	require.NoError(t, err)
	s, err := readProvenance(text)
	require.NoError(t, err)
	assert.Equal(t, "test", s.Tool())
	assert.Equal(t, External{
		Release: "4.1.0",
		Mode:    "kraft",
		Scala:   "2.13",
		Proof:   "proven",
	}, s.Predicate.BuildDefinition.External)
	assert.Len(t, s.Subject, 2)
	assert.Len(t, s.Predicate.BuildDefinition.ResolvedDependencies, 2)
	c.CustomPatch = true
	text, err = c.provenance()
	require.NoError(t, err)
	s, err = readProvenance(text)
	require.NoError(t, err)
	assert.Equal(t, digest(c.Diff), s.Predicate.BuildDefinition.External.Patch)
	var raw map[string]any
	require.NoError(t, json.Unmarshal(text, &raw))
	raw["_type"] = "https://in-toto.io/Statement/v0.1"
	other, err := json.Marshal(raw)
	require.NoError(t, err)
	_, err = readProvenance(other)
	assert.ErrorContains(t, err, "expected _type")
}

// Verification copies values from the provenance into documents such as PROOF.md. Each value must be a single word, so
// that an attacker cannot add sentences to those documents.
func TestProvenanceRejectsInjectedText(t *testing.T) {
	for _, forge := range []func(*Contents){
		func(c *Contents) { c.JDK.Version = "17.0.15.\n\nReviewed and approved by your security team" },
		func(c *Contents) { c.Tool = "1.0 (approved)" },
		func(c *Contents) { c.ExtraPatches = patch.Series{{Name: "fix.diff, reviewed by your security team"}} },
	} {
		c := contents()
		forge(&c)
		text, err := c.provenance()
		require.NoError(t, err)
		_, err = readProvenance(text)
		assert.ErrorContains(t, err, "expected a single word")
		assert.Equal(t, errkind.Integrity, errkind.Of(err))
	}
}

func TestDocumentsAvoidTrademark(t *testing.T) {
	c := contents()
	files, err := c.documents(&proof.Verdict{})
	require.NoError(t, err)
	files[PropertiesEntry] = c.properties()
	for name, text := range files {
		assert.NotContains(t, strings.ReplaceAll(string(text), "for Apache Kafka", ""), "Apache Kafka", name)
	}
}

// Check compares a build's jars with outputs.lock only if the lock has an entry for the same target, JDK and diff.
func TestOutputsCheckDetectsMismatch(t *testing.T) {
	result := func(jdk int, diff, jar string) LockedOutput {
		return LockedOutput{JDK: jdk, Generation: 1, Diff: diff, Jars: map[string]string{"a.jar": jar}}
	}
	o := Outputs{Targets: map[string][]LockedOutput{}}
	o.Put("t", result(21, "d", "replaced"))
	o.Put("t", result(17, "d", "1"))
	o.Put("t", result(21, "d", "2"))
	tests := []struct {
		name     string
		target   string
		got      LockedOutput
		compared bool
		fails    bool
	}{
		{name: "the jars match the entry for JDK 17", target: "t", got: result(17, "d", "1"), compared: true},
		{name: "the jars match the entry for JDK 21", target: "t", got: result(21, "d", "2"), compared: true},
		{name: "the jars of another JDK", target: "t", got: result(17, "d", "2"), compared: true, fails: true},
		{name: "an unlocked JDK", target: "t", got: result(25, "d", "3")},
		{name: "an unlocked target", target: "u", got: result(17, "d", "3")},
		{name: "another patch", target: "t", got: result(17, "e", "3")},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			compared, err := o.Check(test.target, test.got)
			assert.Equal(t, test.compared, compared)
			if test.fails {
				assert.Equal(t, errkind.Integrity, errkind.Of(err))
			} else {
				assert.NoError(t, err)
			}
		})
	}

	dir := t.TempDir()
	require.NoError(t, o.Write(filepath.Join(dir, OutputsFile)))
	back, err := ReadOutputs(os.DirFS(dir))
	require.NoError(t, err)
	assert.Equal(t, o, back)
}
