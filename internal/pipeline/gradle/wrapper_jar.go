package gradle

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// wrapperJar is the path of the Gradle wrapper's jar in a source tree. Kafka's repository does not contain the jar, so
// Kafka's gradlew script downloads it. The functions in this file cache that download between builds.
const wrapperJar = "gradle/wrapper/gradle-wrapper.jar"

// cachedWrapperJar returns the cache path of the wrapper jar, or "" if this build does not download the jar.
func (w *workspace) cachedWrapperJar() string {
	if _, err := fs.Stat(w.Tree.FS, wrapperJar); err == nil || !w.usesWrapper() {
		return ""
	}
	script, err := fs.ReadFile(w.Tree.FS, path.Clean(wrapper))
	if err != nil {
		return ""
	}
	// The script contains the download URL, so the script's digest identifies the jar.
	return filepath.Join(w.cachePath("wrappers"), fmt.Sprintf("%x.jar", sha256.Sum256(script)))
}

// restoreWrapperJar copies the cached wrapper jar into the project. Errors are ignored, because the wrapper then
// downloads the jar again.
func (w *workspace) restoreWrapperJar() {
	content, err := os.ReadFile(w.cachedWrapperJar())
	if err != nil {
		return
	}
	root, err := os.OpenRoot(w.path(projectDir)) // os.Root keeps symbolic links from escaping the project
	if err != nil {
		return
	}
	defer root.Close()
	_ = root.WriteFile(wrapperJar, content, 0o644)
}

// saveWrapperJar caches the jar that the wrapper has downloaded, on a best-effort basis. root is the workspace.
func (w *workspace) saveWrapperJar(root *os.Root) {
	cached := w.cachedWrapperJar()
	name := path.Join(projectDir, wrapperJar)
	if info, err := root.Lstat(name); cached == "" || err != nil || !info.Mode().IsRegular() {
		return
	}

	content, err := root.ReadFile(name)
	if err != nil {
		return
	}

	// Check that the file is a valid zip, because the script also saves error pages and partial downloads.
	if _, err := zip.NewReader(bytes.NewReader(content), int64(len(content))); err != nil {
		return
	}
	if os.MkdirAll(filepath.Dir(cached), 0o700) == nil {
		_ = renameio.WriteFile(cached, content, 0o644)
	}
}
