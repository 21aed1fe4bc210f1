package archive_test

import (
	"fmt"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/archive"
	"observer-patch/test/framework/hosttest"
)

// The Kafka home is the directory k. hosttest.Library(coordinates, class, methods...) returns a jar with one class. A
// method "name" is declared by that class, and "pkg/Class.name" is a reference to a method of another class.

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

// Kafka ships a protobuf jar without a POM, and a JLine jar whose license is declared in a parent POM that the jar
// omits. Neither jar may be reported as unidentified or unlicensed.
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
