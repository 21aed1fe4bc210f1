package gradle

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
)

func openLog(file string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return nil, err
	}
	return os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND|syscall.O_NOFOLLOW, 0o644)
}

// closeLog closes the log, and removes it if the build has failed without any output.
func closeLog(log *os.File, failed bool) error {
	info, err := log.Stat()
	if err == nil && failed && info.Size() == 0 {
		err = os.Remove(log.Name())
	}
	return errors.Join(err, log.Close())
}

// abortingLog aborts a run whose output cannot be saved.
type abortingLog struct {
	file  io.Writer
	abort context.CancelCauseFunc
}

// Write implements io.Writer.
func (l abortingLog) Write(p []byte) (int, error) {
	n, err := l.file.Write(p)
	if err != nil {
		l.abort(fmt.Errorf("save Gradle's log: %w", err))
	}
	return n, err
}
