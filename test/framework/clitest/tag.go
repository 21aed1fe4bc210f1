package clitest

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/source"
	"observer-patch/test/framework/maventest"
)

// BlockedWrapper is a Gradle wrapper script on a network that blocks Gradle's hosts. Like Kafka's, it continues after
// the failed download, so that its last error is not the cause.
const BlockedWrapper = `curl -sS -o gradle/wrapper/gradle-wrapper.jar http://127.0.0.1:1/gradle-wrapper.jar
exec "$JAVA_HOME/bin/java" -cp gradle/wrapper/gradle-wrapper.jar org.gradle.wrapper.GradleWrapperMain`

// misplacedJava matches the Java files that Kafka's repository keeps below core/src/main/scala.
var misplacedJava = regexp.MustCompile(`^core/.*/(StreamsResetter|ShareCoordinatorMetadataCacheHelperImpl)\.java$`)

// Tag is a git repository that stands in for Kafka's.
type Tag struct {
	Repository string
	Commit     string
	// Data is a directory for --data whose versions.lock pins Commit.
	Data string
}

// Flags returns the flags that make a command use the repository.
func (tag Tag) Flags() []string { return []string{"--data", tag.Data, "--git-url", tag.Repository} }

// NewTag creates a repository with the tag of a Kafka version. wrapper is the shell script for its gradlew. NewTag
// needs Maven.
//
// The sources come from Maven's sources jars, but are arranged as in a real tag: generated classes are missing, a few
// Java files are among the Scala sources, and there are tests, other files and a Gradle build. The build scripts are
// placeholders, so only the wrapper decides what happens to Kafka's own build.
func NewTag(t testing.TB, version, wrapper string) Tag {
	t.Helper()
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text)} }
	files := fstest.MapFS{
		"gradlew":           {Data: []byte("#!/bin/sh\n" + wrapper + "\n"), Mode: 0o755},
		"settings.gradle":   file("assert false\n"),
		"gradle.properties": file("version=" + version + "\n"),
		"gradle/wrapper/gradle-wrapper.properties": file(
			"distributionUrl=https\\://gradle.invalid/gradle-8.10.2-all.zip\n"),
		"core/src/main/scala/kafka/log/package.html": file("<p>Not a source file.\n"),
		"core/src/test/scala/unit/kafka/ATest.scala": file("import org.junit.jupiter.api.Test\n"),
	}

	published, err := source.Maven(maventest.Resolve(t.Context(), t, version, "source", nil))
	require.NoError(t, err)
	err = fs.WalkDir(published.FS, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.Contains(name, "/generated/") {
			return err
		}
		text, err := fs.ReadFile(published.FS, name)
		if misplacedJava.MatchString(name) {
			name = strings.Replace(name, "/java/", "/scala/", 1)
		}
		files[name] = &fstest.MapFile{Data: text}
		return err
	})
	require.NoError(t, err)

	tag := Tag{Repository: t.TempDir(), Data: DataWithoutCommits(t)}
	require.NoError(t, os.CopyFS(tag.Repository, files))
	tag.Commit = Repository(t, tag.Repository, version)
	entry := "\n  " + version + ":\n"
	pinned := entry + fmt.Sprintf("    commit: %q\n", tag.Commit)
	ReplaceInFile(t, filepath.Join(tag.Data, "versions.lock"), regexp.QuoteMeta(entry), pinned)
	return tag
}
