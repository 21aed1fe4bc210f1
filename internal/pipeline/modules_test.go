package pipeline_test

import (
	"bytes"
	"log/slog"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/tier"
)

// newFix(t, kafkaVersion, scalaVersion) starts an extra patch, which is a diff that a user supplies with --with-patch;
// see extra_test.go.

// If versions.lock does not pin a module's jars, a patch to other modules only causes a warning, but a patch to that
// module is refused.
func TestExtraPatchWithUnpinnedModule(t *testing.T) {
	tier.Shard(t, "backports")
	f := newFix(t, "4.1.0", "2.13")
	unpinStreams := func(use string) {
		uses := f.config.Upstream.Lock.Releases["4.1.0"].Uses
		uses[use] = slices.DeleteFunc(uses[use], func(c versions.Coordinates) bool { return c.Artifact == "kafka-streams" })
	}
	assertRefused := func(stage pipeline.Stage) {
		err := f.start().Run(t.Context(), stage)
		assert.Equal(t, errkind.Refused, errkind.Of(err))
		assert.Regexp(t, `(?s)does not pin kafka-streams .*unavailable from Maven.*--add .*--version 4.1.0`, err)
	}
	var log bytes.Buffer
	f.config.Log = slog.New(slog.NewTextHandler(&log, nil))

	unpinStreams(versions.ExtraClasspath)
	f.touch("connect/runtime" + javaRoot + "connect/util/SinkUtils.java")
	require.NoError(t, f.start().Run(t.Context(), pipeline.Resolve))
	assert.Regexp(t, `neither checked nor recompiled.* modules=streams\n`, log.String())

	f.touch("streams" + javaRoot + "streams/KeyValue.java")
	require.NoError(t, f.start().Run(t.Context(), pipeline.Apply),
		"the patch must apply, because the module's sources are still available")
	assertRefused(pipeline.Resolve)
	unpinStreams(versions.ExtraSources)
	assertRefused(pipeline.Check)
}

// The file must be refused no later than the Resolve stage, so that a dry run, which ends there, reports the problem.
func TestUnpatchableFileIsRefusedBeforeCompiling(t *testing.T) {
	f := newFix(t, "4.1.0", "2.13")
	f.create("generator/src/main/java/Fix.java", "class Fix { }\n")

	err := f.start().Run(t.Context(), pipeline.Resolve)
	require.ErrorContains(t, err, "generator/src/main/java/Fix.java")
	assert.Equal(t, errkind.Refused, errkind.Of(err))
}

func TestCustomPatchThatHidesMethodFromCore(t *testing.T) {
	tier.Shard(t, "backports")
	f := newFix(t, "4.1.0", "2.13")
	const file = "metadata" + javaRoot + "metadata/properties/MetaPropertiesEnsemble.java"
	f.replace(file, `public (\w+ addMetadataLogDir)`, "$1")
	f.config.CustomPatch = &patch.ExtraPatch{Name: "hide.diff", Text: f.text}
	build := f.config.Start(f.target)
	defer build.Close()

	err := build.Run(t.Context(), pipeline.Verify)
	require.ErrorContains(t, err, "addMetadataLogDir")
	assert.Equal(t, errkind.Drift, errkind.Of(err))
}
