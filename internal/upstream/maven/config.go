package maven

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"observer-patch/internal/errkind"
)

// baseDir returns the directory whose .mvn subdirectory configures the user's mvn, or "" if there is none.
func baseDir() string {
	if dir := os.Getenv("MAVEN_BASEDIR"); dir != "" {
		return dir
	}

	dir, _ := os.Getwd() // if the working directory is gone, mvn fails later
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if info, err := os.Stat(filepath.Join(dir, ".mvn")); err == nil && info.IsDir() {
			return dir
		}
	}
	return ""
}

// configFile returns the path of a file in the user's .mvn directory, which need not exist.
func configFile(name string) string { return filepath.Join(baseDir(), ".mvn", name) }

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// userOption returns the value that the user has configured for an option such as "-l" or "-Dmaven.repo.local", or "".
// It does not see options that a wrapper script adds, and ignores values that Maven would have to interpolate.
func userOption(names ...string) string {
	jvmConfig, _ := os.ReadFile(configFile("jvm.config")) // both files are optional
	mavenConfig, _ := os.ReadFile(configFile("maven.config"))
	sources := []string{ // in increasing order of precedence
		string(jvmConfig), os.Getenv("MAVEN_OPTS"),
		string(mavenConfig), os.Getenv("MAVEN_ARGS"), os.Getenv("MAVEN_CLI_OPTS"),
	}

	var words []string
	for line := range strings.Lines(strings.Join(sources, "\n")) {
		if !strings.HasPrefix(line, "#") {
			words = append(words, strings.Fields(line)...)
		}
	}
	for i, word := range slices.Backward(words) {
		name, value, hasValue := strings.Cut(word, "=")
		if !hasValue && i+1 < len(words) {
			value = words[i+1]
		}
		if slices.Contains(names, name) && !strings.Contains(value, "${") {
			return value
		}
	}
	return ""
}

// extensionsFile lists extensions that Maven would download, and run unverified. It reads one in .mvn and, from Maven
// 3.10, one in ~/.m2.
const extensionsFile = "extensions.xml"

// safeBaseDir returns the directory to pass to mvn as MAVEN_BASEDIR.
func safeBaseDir(scratch string) (string, error) {
	base, err := filepath.Abs(baseDir())
	if err != nil {
		return "", err
	}
	config := filepath.Join(base, ".mvn")
	if isPlanted(config) {
		return "", errkind.Refused.Errorf("%s belongs to another user and is in a shared directory, and its options "+
			"could run any code; remove it, or create an empty .mvn in a working directory of your own", config)
	}
	return withoutExtensions(base, ".mvn", filepath.Join(scratch, "base"))
}

// withoutExtensions returns dir, unless its subdirectory config has an [extensionsFile]. It then returns the directory
// links, in which it has linked to all other files.
func withoutExtensions(dir, config, links string) (string, error) {
	if !exists(filepath.Join(dir, config, extensionsFile)) {
		return dir, nil
	}
	return links, errors.Join(
		os.RemoveAll(links),
		linkEntries(dir, links, config),
		linkEntries(filepath.Join(dir, config), filepath.Join(links, config), extensionsFile),
	)
}

// isPlanted reports whether path belongs to another non-root user and is in a shared directory such as /tmp. Checking
// only the owner would be too strict, because a checkout mounted into a container often belongs to another user.
func isPlanted(path string) bool {
	parent, parentErr := os.Stat(filepath.Dir(path))
	info, err := os.Lstat(path)
	if parentErr != nil || err != nil {
		return false
	}
	owner := int(info.Sys().(*syscall.Stat_t).Uid)
	isWorldWritable := parent.Mode()&0o002 != 0
	isShared := parent.Mode()&fs.ModeSticky != 0 || isWorldWritable && owner != int(parent.Sys().(*syscall.Stat_t).Uid)
	return isShared && owner != 0 && owner != os.Geteuid()
}

// linkEntries creates the directory to, and fills it with symbolic links to the entries of from, skipping except.
func linkEntries(from, to, except string) error {
	entries, err := os.ReadDir(from)
	err = errors.Join(err, os.MkdirAll(to, 0o755))
	for _, entry := range entries {
		if err == nil && entry.Name() != except {
			err = os.Symlink(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name()))
		}
	}
	return err
}

// ignoredFiles returns the existing files that mvn would normally read, but that this tool hides from it for security.
func ignoredFiles() []string {
	files := []string{configFile(extensionsFile), filepath.Join(userHome(), ".m2", extensionsFile), "pom.xml"}
	return slices.DeleteFunc(files, func(file string) bool { return !exists(file) })
}
