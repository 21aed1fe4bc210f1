package pipeline_test

import (
	"io/fs"
	"log/slog"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/proof"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/tier"
)

// fix is a user's patch (--with-patch). It is generated at run time, so that this repository contains no Kafka code.
type fix struct {
	t       *testing.T
	config  pipeline.Pipeline
	target  versions.Target
	sources fs.FS
	text    []byte
}

func newFix(t *testing.T, version, scala string) *fix {
	t.Helper()
	tier.Full(t)
	data := observerpatch.Data()
	log := slog.New(slog.DiscardHandler)
	client, err := upstream.New(data, upstream.Options{Policy: upstream.OnlyMaven, Log: log})
	require.NoError(t, err)
	catalog, err := anchor.ReadCatalog(data)
	require.NoError(t, err)
	target, err := client.Matrix.Target(version, versions.Variant{Mode: "kraft", Scala: scala})
	require.NoError(t, err)
	tree, err := client.Fetch(t.Context(), target.Release, upstream.AllModules)
	require.NoError(t, err)
	config := pipeline.Pipeline{Upstream: client, Catalog: catalog, Log: log, Tool: "test", Reuse: true}
	return &fix{t: t, config: config, target: target, sources: tree.FS}
}

func (f *fix) read(path string) []byte {
	text, err := fs.ReadFile(f.sources, path)
	require.NoError(f.t, err)
	return text
}

// replace replaces the first match of a regular expression in a file.
func (f *fix) replace(path, pattern, template string) {
	old := f.read(path)
	re := regexp.MustCompile(pattern)
	at := re.FindSubmatchIndex(old)
	require.NotNil(f.t, at, "%s has no match for %s", path, pattern)
	now := slices.Concat(old[:at[0]], re.Expand(nil, []byte(template), old, at), old[at[1]:])
	f.text = append(f.text, diff.Diff("a/"+path, old, "b/"+path, now)...)
}

// touch adds a comment to a file, which changes the line numbers in all its classes.
func (f *fix) touch(path string) { f.replace(path, `\A`, "// A harmless change.\n") }

func (f *fix) create(path, text string) {
	f.text = append(f.text, diff.Diff("/dev/null", nil, "b/"+path, []byte(text))...)
}

func (f *fix) remove(path string) {
	f.text = append(f.text, diff.Diff("a/"+path, f.read(path), "/dev/null", nil)...)
}

func (f *fix) start() *pipeline.Build {
	f.config.ExtraPatches = patch.Series{{Name: "fix.diff", Text: f.text}}
	b := f.config.Start(f.target)
	f.t.Cleanup(func() { assert.NoError(f.t, b.Close()) })
	return b
}

func jarOf(t *testing.T, b *pipeline.Build, module string) bundle.Jar {
	t.Helper()
	i := slices.IndexFunc(b.Jars, func(j bundle.Jar) bool { return j.Module == module })
	require.GreaterOrEqual(t, i, 0, "the bundle has no jar of %s", module)
	return b.Jars[i]
}

const (
	javaRoot  = "/src/main/java/org/apache/kafka/"
	endOfType = `\}\s*\z`
)

// javaFix returns a patch for 4.1.0 with one change of each kind that does not affect Scala code.
func javaFix(t *testing.T) *fix {
	f := newFix(t, "4.1.0", "2.13")
	f.replace("metadata"+javaRoot+"controller/QuorumController.java", `log\.info\("`, "${0}Fixed: ")
	f.touch("clients" + javaRoot + "common/utils/Utils.java")
	// This file imports classes that the published jar shades.
	f.touch("clients" + javaRoot + "common/telemetry/internals/SinglePointMetric.java")
	f.replace("raft"+javaRoot+"raft/KafkaRaftClient.java", endOfType, "    static final Runnable FIXED = () -> { };\n}\n")
	f.replace("clients"+javaRoot+"clients/CommonClientConfigs.java", `\bSEND_BUFFER_DOC = "`, "${0}Fixed. ")
	f.replace("connect/runtime"+javaRoot+"connect/util/SinkUtils.java", `String( consumerGroupId\()String`,
		"String${1}CharSequence")
	// The next two edits test the module order: storage depends on metadata in Kafka 4.1.0, but not in all versions.
	f.replace("metadata"+javaRoot+"metadata/LeaderConstants.java", endOfType, "    public static final int FIX = 7;\n}\n")
	f.replace("storage"+javaRoot+"storage/internals/log/LogManager.java", endOfType,
		"    static int fixed = org.apache.kafka.metadata.LeaderConstants.FIX;\n}\n")
	f.create("storage/api"+javaRoot+"fix/Added.java", "package org.apache.kafka.fix;\n\npublic class Added { }\n")
	f.remove("tools" + javaRoot + "tools/EndToEndLatency.java")
	return f
}

// This is the backport test of the full profile. The others use the default. In 'make test-pipeline', package buildcmd
// builds and verifies a smaller extra patch.
func TestExtraPatchToJavaSources(t *testing.T) {
	tier.Shard(t, "backports")
	f := javaFix(t)
	f.target.Profile = versions.Full
	b := f.start()
	require.NoError(t, b.WriteBundle(t.Context(), filepath.Join(t.TempDir(), "bundle"), ""))

	const kafka = "org/apache/kafka/"
	clients := jarOf(t, b, "clients").Replaced
	assert.Contains(t, clients, kafka+"common/telemetry/internals/SinglePointMetric.class")
	assert.Contains(t, clients, kafka+"clients/producer/ProducerConfig.class", "inlines the constant")
	assert.Equal(t, []string{kafka + "streams/StreamsConfig.class"},
		slices.DeleteFunc(slices.Clone(jarOf(t, b, "streams").Replaced), regexp.MustCompile(`\$`).MatchString),
		"inlines the constant, in a module that the patch does not touch")
	assert.Contains(t, jarOf(t, b, "connect/runtime").Replaced, kafka+"connect/runtime/Worker.class",
		"calls the method whose signature changed")
	assert.Contains(t, jarOf(t, b, "storage/api").Added, kafka+"fix/Added.class")
	assert.Contains(t, jarOf(t, b, "tools").Removed, kafka+"tools/EndToEndLatency.class")
	assert.Contains(t, string(b.Files[bundle.SBOMFile]), jarOf(t, b, "streams").SHA256)

	page := string(b.Files[bundle.ProofPage])
	if b.JDK.Major == b.Target.Release.UpstreamJDK() {
		assert.Contains(t, page, "Level: full")
	} else {
		assert.Equal(t, proof.SameCompiler, b.Verdict.LevelName())
		assert.Contains(t, page, "- `org.apache.kafka.controller.QuorumController`")
		assert.Contains(t, page, "upstream's JDK 21")
	}
}
