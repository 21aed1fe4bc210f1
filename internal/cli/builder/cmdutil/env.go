// Package cmdutil provides the environment and the flags that the commands of observer-patch share.
package cmdutil

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	observerpatch "observer-patch"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/advisory"
	"observer-patch/internal/upstream/versions"
)

// Env is the environment of a command that needs the patch or the list of Kafka versions.
type Env struct {
	*cli.Env
	// Data contains versions.yaml, versions.lock, anchors/ and patches/.
	Data fs.FS
	// DataDir is the value of --data, or empty if Data is the embedded data.
	DataDir string
}

// NewEnv returns an environment with the embedded data.
func NewEnv(process *cli.Env) *Env {
	return &Env{Env: process, Data: observerpatch.Data()}
}

// AddDataFlag adds --data, which replaces e.Data, to root and all its subcommands.
func (e *Env) AddDataFlag(root *cobra.Command) {
	const expected = "expected a directory with versions.yaml, versions.lock, anchors and patches"
	const usage = "use the patch and version list in this `directory`, a checkout of this project"
	root.PersistentFlags().Func("data", usage, func(dir string) error {
		info, err := os.Stat(dir)
		if err != nil {
			return fmt.Errorf("%w; %s", errors.Unwrap(err), expected)
		}
		if !info.IsDir() {
			return errors.New("this is a file; " + expected)
		}
		e.Data = os.DirFS(dir)
		e.DataDir = dir
		return nil
	})
}

// Invocation returns the beginning of a suggested command that must use the same data as this one.
func (e *Env) Invocation() string {
	if e.DataDir == "" {
		return "observer-patch"
	}
	return "observer-patch --data " + textutil.ShellQuote(e.DataDir)
}

// Matrix parses versions.yaml in e.Data.
func (e *Env) Matrix() (*versions.Matrix, error) {
	text, err := fs.ReadFile(e.Data, "versions.yaml")
	if err != nil {
		return nil, err
	}
	return versions.ReadMatrix(text, "versions.yaml")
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

// hasOtherPatch reports whether dir is a checkout of this project whose patch differs from c.
func hasOtherPatch(dir fs.FS, c *anchor.Catalog) bool {
	for _, name := range []string{"anchors", "patches"} {
		if _, err := fs.Stat(dir, name); err != nil {
			return false
		}
	}
	local, err := anchor.ReadCatalog(dir)
	return err != nil || local.Digest() != c.Digest()
}

// Advisories returns the list of Kafka's CVEs. It uses the embedded list if the --data directory contains none.
func (e *Env) Advisories() (*advisory.List, error) {
	text, err := fs.ReadFile(e.Data, advisory.FileName)
	if errors.Is(err, fs.ErrNotExist) {
		text, err = fs.ReadFile(observerpatch.Data(), advisory.FileName)
	}
	if err != nil {
		return nil, err
	}
	list, err := advisory.Read(text)
	if err != nil {
		return nil, err
	}

	matrix, err := e.Matrix()
	if err != nil {
		return nil, err
	}
	for _, r := range matrix.Releases {
		list.Supported = append(list.Supported, r.Version)
	}
	return list, nil
}
