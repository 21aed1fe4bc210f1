package gradle

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/test/framework/tier"
)

// runScript runs a shell script in place of Gradle, and requires that its workspace can be removed.
func runScript(t *testing.T, logFile, script string) error {
	t.Helper()
	c := &Compiler{Options: Options{LogFile: logFile}, Tree: treeWithWrapper("9.1", ""), CacheDir: t.TempDir()}
	log, err := openLog(logFile)
	require.NoError(t, err)
	defer log.Close()
	w, err := newWorkspace(c, toolchain.JDK{Home: "/"}, log)
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(w.path(projectDir), 0o755))
	_, err = w.run(t.Context(), "/bin/sh", "-c", script)
	require.NoError(t, w.close())
	require.NoDirExists(t, w.dir)
	return err
}

// Kafka's wrapper script downloads its jar with these arguments, which let curl save an error page or wait forever.
func TestFailedDownloadOfWrapperJar(t *testing.T) {
	curl := tier.Program(t, "curl")
	tests := []struct {
		name      string
		server    http.HandlerFunc
		wantCause string
	}{
		{
			name:      "throttled",
			server:    func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) },
			wantCause: `^curl: \(22\).*429`,
		},
		{
			name:      "silent",
			server:    func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
			wantCause: `^curl: \(28\)`,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			server := httptest.NewServer(test.server)
			defer server.Close()
			script := curl + " -s -S --retry 3 -L -o wrapper.jar " + server.URL + "; echo ClassNotFoundException >&2; exit 1"

			_, err := newCompiler(t, treeWithWrapper("8.10.2", script)).Compile(t.Context(), onJDK21)

			var failed *BuildError
			require.ErrorAs(t, err, &failed)
			assert.Regexp(t, test.wantCause, failed.Cause)
		})
	}
}

func TestSilenceIsLimitedUntilGradleStarts(t *testing.T) {
	tier.Slow(t)
	defer func(limit time.Duration) { startupSilence = limit }(startupSilence)
	startupSilence = 2 * time.Second
	log := filepath.Join(t.TempDir(), "log")

	require.ErrorAs(t, runScript(t, log, "echo Downloading; exec sleep 60"), new(*BuildError))
	require.NoError(t, runScript(t, log, "echo Gradle 9.1; sleep 3"))
}

func TestLogOnFullDisk(t *testing.T) {
	_, err := os.Stat("/dev/full")
	tier.Requires(t, err)
	require.ErrorIs(t, runScript(t, "/dev/full", "exec yes"), syscall.ENOSPC)
}

// This test is only meaningful for a non-root user, because root can remove read-only directories anyway.
func TestCloseRemovesReadOnlyDirectories(t *testing.T) {
	require.NoError(t, runScript(t, os.DevNull, "mkdir -p a/b/c && chmod 500 a/b && chmod 0 a"))
}
