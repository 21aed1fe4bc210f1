// Package cmdutil provides the environment, flags and output helpers that commands share.
package cmdutil

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"

	observerpatch "observer-patch"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/advisory"
	"observer-patch/internal/upstream/release"
)

// Env is the process environment of a command.
type Env struct {
	// In answers confirmation prompts; nil means standard input.
	In io.Reader
	// Transport, if set, replaces the cluster that the connection flags select.
	Transport kafka.Transport
	// Timeouts apply to the cluster that the connection flags select.
	Timeouts kafka.Timeouts
	// Out receives results; Err receives progress and logs.
	Out io.Writer
	Err io.Writer
	// Width is the number of columns at which text for people is wrapped, or 0.
	Width int
	// Data has versions.yaml, versions.lock, anchors/ and patches/; --data replaces it.
	Data fs.FS
	// DataDir is the directory named by --data, empty for the embedded data.
	DataDir string
	// Log writes to Err at the level of --log-level.
	Log *slog.Logger
	// Version names this build of the tool.
	Version string
}

// Wrapping returns a copy of e that wraps its results at e.Width. It must not be used for JSON.
func (e *Env) Wrapping() *Env {
	wrapping := *e
	wrapping.Out = textutil.WrappingWriter{Writer: e.Out, Width: e.Width}
	return &wrapping
}

// Matrix parses versions.yaml in e.Data.
func (e *Env) Matrix() (*release.Matrix, error) {
	text, err := fs.ReadFile(e.Data, "versions.yaml")
	if err != nil {
		return nil, err
	}
	return release.ReadMatrix(text, "versions.yaml")
}

func (e *Env) catalog() (*anchor.Catalog, error) {
	c, err := anchor.ReadCatalog(e.Data)
	if err != nil {
		return nil, fmt.Errorf("invalid hook catalog:\n%w", err)
	}
	if e.DataDir == "" && hasOtherPatch(os.DirFS("."), c) {
		e.Log.Warn("using the built-in patch, which differs from anchors/ and patches/ here; add '--data .' to use those")
	}
	return c, nil
}

// hasOtherPatch reports whether dir is a checkout of this project whose hooks are not those of c.
func hasOtherPatch(dir fs.FS, c *anchor.Catalog) bool {
	for _, name := range []string{"anchors", "patches"} {
		if _, err := fs.Stat(dir, name); err != nil {
			return false
		}
	}
	local, err := anchor.ReadCatalog(dir)
	return err != nil || local.Digest() != c.Digest()
}

// ErrReported makes a command exit with code 1 and no further message, because its output explains the failure.
var ErrReported = errors.New("see the output")

// Advisories returns the list of Kafka's CVEs. A --data directory without one gets the embedded list.
func (e *Env) Advisories() (*advisory.List, error) {
	text, err := fs.ReadFile(e.Data, advisory.FileName)
	if errors.Is(err, fs.ErrNotExist) {
		text, err = fs.ReadFile(observerpatch.Data(), advisory.FileName)
	}
	if err != nil {
		return nil, err
	}
	return advisory.Read(text)
}
