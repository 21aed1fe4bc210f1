package maven

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"observer-patch/internal/jvm/toolchain"
)

// extensionSource does what Maven's dependency plugin would do. mvn would take that plugin from the mirror and run it
// unchecked, so whoever controls the mirror could read the signing key. With the extension, it runs no downloaded code.
//
//go:embed Download.java
var extensionSource []byte

// The files of the extension, next to a pom.xml.
const (
	extensionDir = "extension"
	// wantedFile has one line of the form GROUP:ARTIFACT:CLASSIFIER:EXTENSION:VERSION for each artifact.
	wantedFile = "wanted.txt"
	// resolvedFile has such lines too, each followed by a colon and a path in the local repository.
	resolvedFile = "resolved.txt"
)

var mavenHome = regexp.MustCompile(`(?m)^Maven home: (.+)$`)

// compileExtension compiles the extension into dir, with the libraries and the Java runtime that mvn uses.
func compileExtension(ctx context.Context, dir string) error {
	// The mvn on PATH can be a version manager's script, so its location says nothing.
	version, err := mvn(ctx, dir, nil, "--version")
	if err != nil {
		return err
	}
	home := mavenHome.FindStringSubmatch(version)
	if home == nil {
		return fmt.Errorf("'mvn --version' names no Maven home, but prints %q; install Maven 3.6 or later", version)
	}

	index := filepath.Join(dir, extensionDir, "META-INF", "sisu", "javax.inject.Named")
	source := filepath.Join(dir, extensionDir, "Download.java")
	err = errors.Join(
		os.MkdirAll(filepath.Dir(index), 0o755),
		os.WriteFile(index, []byte("Download\n"), 0o644),
		os.WriteFile(source, extensionSource, 0o644),
	)
	if err != nil {
		return err
	}

	java := "java"
	if javaHome := os.Getenv("JAVA_HOME"); javaHome != "" {
		java = filepath.Join(javaHome, "bin", "java")
	}
	libraries := filepath.Join(home[1], "lib", "*")
	args := []string{
		"-XX:TieredStopAtLevel=1", "-cp", libraries, "com.sun.tools.javac.Main", "-proc:none",
		"-source", "8", "-target", "8", // Maven silently ignores a class file that is newer than it knows
		source,
	}
	if _, err := toolchain.Run(ctx, toolchain.Command{Path: java, Args: args, Env: os.Environ()}); err != nil {
		return fmt.Errorf("compile the extension with which mvn downloads: %w; set JAVA_HOME to a JDK 17", err)
	}
	return nil
}

func writeWanted(dir string, files []Coordinates) error {
	var text []byte
	for _, f := range files {
		text = fmt.Appendf(text, "%s:%s:%s:%s:%s\n", f.Group, f.Artifact, f.Classifier, f.Ext(), f.Version)
	}
	return os.WriteFile(filepath.Join(dir, wantedFile), text, 0o644)
}

// readResolved returns what mvn has downloaded for the project in dir, and the paths in the same order.
func readResolved(dir string) (files []Coordinates, paths []string, err error) {
	text, err := os.ReadFile(filepath.Join(dir, resolvedFile))
	if err != nil {
		return nil, nil, fmt.Errorf("mvn succeeded, but its list of files is missing: %w", err)
	}

	for line := range strings.Lines(string(text)) {
		field := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 6)
		if len(field) != 6 {
			return nil, nil, fmt.Errorf("mvn resolved %q; expected coordinates and a path", line)
		}

		files = append(files, Coordinates{
			Group:      field[0],
			Artifact:   field[1],
			Classifier: field[2],
			Extension:  field[3],
			Version:    field[4],
		})
		paths = append(paths, field[5])
	}
	return files, paths, nil
}
