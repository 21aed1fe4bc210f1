package archive_test

import (
	"fmt"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/archive"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/hosttest"
)

func TestBuildAddsLibrary(t *testing.T) {
	spec := specWithLibraries(t, map[string]hosttest.Contents{"agent-1.jar": hosttest.Library("g:agent:1", "agent/Agent")})
	spec.Libraries[0].Add = true

	_, err := archive.Build(t.Context(), spec)
	require.NoError(t, err)

	written, err := archive.Extract(t.Context(), spec.Out, "", t.TempDir())
	require.NoError(t, err)
	require.Contains(t, written.Tree, "k/libs/agent-1.jar")
	assert.Equal(t, written.Tree["k/libs/"+hosttest.Core].Mode, written.Tree["k/libs/agent-1.jar"].Mode)
	agent, _ := lo.Find(sbomOf(t, spec.Out), func(c cdx.Component) bool { return c.BOMRef == "k/libs/agent-1.jar" })
	assert.Equal(t, "pkg:maven/g/agent@1", agent.PackageURL)
}

func TestAnAddedLibraryChangesNothingElse(t *testing.T) {
	tests := map[string]map[string]hosttest.Contents{
		"a second version":             {"codec-2.jar": hosttest.Library("old:codec:2", "codec2/Codec")},
		"a class of Kafka":             {"agent-1.jar": hosttest.Library("g:agent:1", "kafka/Kafka")},
		"the name of another jar":      {"app-1.jar": hosttest.Library("g:agent:1", "agent/Agent")},
		"a method that the base lacks": {"agent-1.jar": hosttest.Library("g:agent:1", "agent/Agent", "codec/Codec.new")},
	}
	for name, library := range tests {
		t.Run(name, func(t *testing.T) {
			spec := specWithLibraries(t, library)
			spec.Libraries[0].Add = true

			_, err := archive.Build(t.Context(), spec)
			assert.Equal(t, errkind.Refused, errkind.Of(err), err)
			assert.NoFileExists(t, spec.Out)
		})
	}
}

func TestARuleForAShadedLibraryNamesItsJar(t *testing.T) {
	const protobuf = "com.google.protobuf"
	byFamily := specWithLibraries(t, nil)
	byFamily.Families = []libs.Family{{Group: protobuf, Version: "3.25.8"}}
	byArtifact := specWithLibraries(t, map[string]hosttest.Contents{
		"protobuf-java-3.25.8.jar": hosttest.Library(protobuf+":protobuf-java:3.25.8", "pb/Message"),
	})

	for _, spec := range []archive.Spec{byFamily, byArtifact} {
		_, err := archive.Build(t.Context(), spec)
		assert.ErrorContains(t, err, "shaded into k/libs/"+hosttest.Clients)
	}
}

// Upstream ships a protobuf without a POM, and a JLine whose modules inherit their license from a missing POM.
func TestUpstreamsLibrariesNeedNoWarning(t *testing.T) {
	jline := lo.Assign(
		hosttest.Library("org.jline:jline:3.30.4", "jline/Line"),
		hosttest.Library("org.jline:jline-reader:3.30.4", "jline/Reader"))
	spec := specWithLibraries(t, nil,
		jarFile(t, "k/libs/jline-3.30.4.jar", jline),
		jarFile(t, "k/libs/protobuf-java-3.25.5.jar", hosttest.Contents{"pb/Message.class": hosttest.Class("pb/Message")}))

	r, err := archive.Build(t.Context(), spec)
	require.NoError(t, err)
	assert.NotRegexp(t, "jline|protobuf", fmt.Sprint(r.Unidentified, r.Unlicensed))
}
