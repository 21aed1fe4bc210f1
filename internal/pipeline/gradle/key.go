package gradle

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"observer-patch/internal/errkind"
)

// hideKey finds the file that Gradle must not read. It refuses a populated workspace that has a copy of that file,
// as it does if the key lies in the source tree.
func (w *workspace) hideKey() error {
	if w.SigningKey == "" {
		return nil
	}

	// For a public key, ssh-keygen asks the agent, and then tries the private key next to it.
	key := strings.TrimSuffix(w.SigningKey, ".pub")
	if _, err := os.Stat(key); err != nil {
		key = w.SigningKey
	}

	key, err := realPath(key)
	if err != nil {
		return err
	}
	content, err := os.ReadFile(key)
	if err != nil {
		return err
	}

	w.secrets = []string{key}
	project := os.DirFS(w.path(projectDir))
	return fs.WalkDir(project, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Name() != filepath.Base(key) {
			return err
		}
		if found, _ := fs.ReadFile(project, name); bytes.Equal(found, content) {
			return keyExposed(fmt.Errorf("the source tree has it as %s", name))
		}
		return nil
	})
}

// realPath is like realpath(3). It does not use [filepath.Abs], which takes ".." after a link for the link's parent.
func realPath(name string) (string, error) {
	if filepath.IsAbs(name) {
		return filepath.EvalSymlinks(name)
	}

	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(dir + "/" + name)
}

func keyExposed(cause error) error {
	return errkind.Refused.Errorf("a Gradle plugin could read the signing key: %w\nRemove that cause, or %s",
		cause, withoutGradle)
}
