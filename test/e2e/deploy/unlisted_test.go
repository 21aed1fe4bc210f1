package deploy

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/builder"
	"observer-patch/internal/recipe"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/registrytest"
	"observer-patch/test/framework/tier"
)

// TestEveryCommandOnAVersionThatIsNewerThanTheTool removes the newest version from versions.yaml and versions.lock.
func TestEveryCommandOnAVersionThatIsNewerThanTheTool(t *testing.T) {
	tier.Shard(t, "deploy")
	releases := maventest.Matrix(t).Releases
	version := releases[len(releases)-1].String()
	data := clitest.Data(t)
	clitest.RemoveVersion(t, data, version)

	t.Chdir(t.TempDir())
	stock := framework.CopyStockJars(t, version, "kafka/libs")
	framework.Exec(t, "tar", "-I", "gzip -1", "-cf", "stock.tgz", "kafka")
	image := registrytest.Start(t) + "/kafka"
	require.NoError(t, crane.Push(registrytest.Image(t, registrytest.StockFiles(t, stock)), image+":base"))
	require.NoError(t, os.WriteFile(recipe.DefaultFile, fmt.Appendf(nil, "kafka: %s\ngradle: false\n", version), 0o644))

	expand := strings.NewReplacer("VERSION", version, "BUNDLE", "dist/"+version+"-kraft-minimal", "IMAGE", image)
	tried := map[string]bool{}
	for _, step := range []struct {
		line string
		code int
	}{
		{line: "versions --version VERSION"},
		{line: "check VERSION --source maven"},
		{line: "anchors explain VERSION --source maven"},
		{line: "generate VERSION --source maven --out patch.diff"},
		{line: "sentinel discover"},
		{line: "apply VERSION --no-gradle"},
		{line: "verify BUNDLE"},
		{line: "smoke BUNDLE"},
		{line: "demo VERSION"},
		{line: "tarball BUNDLE --base stock.tgz --out patched.tgz"},
		{line: "verify patched.tgz"},
		{line: "image BUNDLE --base IMAGE:base --push IMAGE:patched"},
		{line: "verify IMAGE:patched"},
		{line: "install BUNDLE --kafka-home kafka"},
		{line: "doctor kafka"},
		{line: "rollback kafka"},
		{line: "release"},
		{line: "sentinel recipe"},
	} {
		args := strings.Fields(expand.Replace(step.line))
		tried[args[0]] = true
		t.Log(args)
		result := clitest.Run(t, append(args, "--data", data)...)
		assert.Equal(t, step.code, result.Code, "%s\n%s", step.line, result.Output())
	}

	for _, command := range builder.Commands(clitest.Env(io.Discard, io.Discard)).Commands() {
		if command.GroupID != "" {
			assert.Contains(t, tried, command.Name())
		}
	}
}
