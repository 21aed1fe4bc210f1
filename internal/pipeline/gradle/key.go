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

// hideKey adds the signing key to the files that the sandbox hides from Gradle. It returns an error if the workspace
// contains a copy of the key, which happens if the key is inside the source tree. Call it after populate.
func (w *workspace) hideKey() error {
	if w.SigningKey == "" {
		return nil
	}

	// Given a public key, ssh-keygen may use the private key next to it, so hide the private key if it exists.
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
			return keyExposed(fmt.Errorf("the source tree contains the key as %s", name))
		}
		return nil
	})
}

// realPath is like realpath(3). It avoids [filepath.Abs], which removes ".." before symbolic links are resolved.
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

var signLater = errkind.Remedy{
	Purpose: "build while the key is not on this machine, and sign in a second run",
	Flag:    "--no-push instead of --sign",
}

func keyExposed(cause error) error {
	err := errkind.Refused.Errorf("a Gradle plugin could read the signing key: %w", cause)
	return errkind.WithRemedies(err, signLater, WithoutGradle)
}
