package deploycmd_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/hosttest"
)

// fullDigest matches the digests of the fixtures, which depend on the time at which the test packs them.
var fullDigest = regexp.MustCompile(`[0-9a-f]{64,}`)

// openCVEs matches the list of CVEs, which changes with every new advisory.
var openCVEs = regexp.MustCompile(`CVE-\d.*`)

// TestGuideToDeploying records the transcripts that the documentation quotes; see test/docs.
func TestGuideToDeploying(t *testing.T) {
	transcripts, err := filepath.Abs("testdata/guide")
	require.NoError(t, err)
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	t.Chdir(dir)

	require.NoError(t, hosttest.MakeHome("kafka"))
	require.NoError(t, hosttest.MakeMinimalBundle(filepath.Join(dir, "dist", "4.1.0-kraft-minimal")))
	require.NoError(t, exec.CommandContext(t.Context(), "tar", "-czf", "kafka_2.13-4.1.0.tgz", "kafka").Run())
	require.NoError(t, writeFixtureLock("stock"))
	writeBaseImage("my-kafka.tar", func(err error) { require.NoError(t, err) })

	for _, line := range []string{
		"image dist/4.1.0-kraft-minimal --base my-kafka.tar --out my-kafka-observer.tar",
		"tarball dist/4.1.0-kraft-minimal --base kafka_2.13-4.1.0.tgz --out kafka-observer-4.1.0.tgz",
		"install dist/4.1.0-kraft-minimal --kafka-home kafka",
		"rollback --kafka-home kafka",
	} {
		args := append(strings.Fields(line), "--data", "stock")
		output, err := exec.CommandContext(t.Context(), "observer-patch", args...).CombinedOutput()
		require.NoError(t, err, "%s\n%s", line, output)

		screen := strings.ReplaceAll(string(output), dir, "…")
		screen = fullDigest.ReplaceAllString(screen, "…")
		screen = openCVEs.ReplaceAllString(screen, "…")
		golden.Assert(t, filepath.Join(transcripts, args[0]+".txt"), "$ observer-patch "+line+"\n"+screen)
	}
}
