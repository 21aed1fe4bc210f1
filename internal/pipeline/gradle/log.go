package gradle

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"syscall"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/source"
)

// curlUnreachable matches curl's errors for an unknown proxy or host, a refused connection and a timeout. Upstream's
// wrapper script downloads its jar with curl and makes up to twelve attempts, so the run is aborted on the first error.
var curlUnreachable = regexp.MustCompile(`(?m)^(curl: \((?:5|6|7|28)\) .*)\n`)

// maxPartialLine bounds the memory for output without line breaks, in bytes.
const maxPartialLine = 4096

func createLog(file string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return nil, err
	}
	return os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|syscall.O_NOFOLLOW, 0o644)
}

// closeLog closes the log, and removes it if the build has failed without any output.
func closeLog(log *os.File, failed bool) error {
	info, err := log.Stat()
	if err == nil && failed && info.Size() == 0 {
		err = os.Remove(log.Name())
	}
	return errors.Join(err, log.Close())
}

// watchedLog writes Gradle's output to a file, and aborts a run that cannot succeed.
type watchedLog struct {
	file  io.Writer
	abort context.CancelCauseFunc

	mu      sync.Mutex
	partial []byte
}

// Write implements io.Writer. It is safe for concurrent use.
func (l *watchedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, err := l.file.Write(p)
	if err != nil {
		l.abort(fmt.Errorf("save Gradle's log: %w", err))
	}

	l.partial = append(l.partial, p...)
	if m := curlUnreachable.FindSubmatch(l.partial); m != nil {
		l.abort(errkind.WithRemedies(&unavailableError{
			reason: "the Gradle wrapper could not be downloaded: " + string(m[1]),
			advice: "If you use a proxy, set https_proxy.",
		}, otherGradle, source.UseMaven))
	}

	lastLine := bytes.LastIndexByte(l.partial, '\n') + 1
	l.partial = l.partial[max(lastLine, len(l.partial)-maxPartialLine):]
	return n, err
}
