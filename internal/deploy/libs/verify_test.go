package libs_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/hosttest"
)

// Verify must fail or warn if a file or environment variable could make the broker load unverified code. The cases
// cover the ways in which bin/kafka-run-class.sh and the JVM extend the class path. The Kafka home is the directory k.
func TestWhatCanLoadOtherClasses(t *testing.T) {
	stock, err := hosttest.Stock(t.TempDir())
	require.NoError(t, err)
	options := libs.Options{Published: host.Published{Release: "4.1.0", Kafka: stock}}

	files := func(names ...string) (entries []entry) {
		for _, name := range names {
			entries = append(entries, jarFile(t, name, nil))
		}
		return entries
	}
	classPath := func(url string) []entry {
		return []entry{jarFile(t, "k/libs/a.jar", hosttest.Contents{"META-INF/MANIFEST.MF": "Class-Path: " + url + "\n"})}
	}
	tests := []struct {
		name    string
		entries []entry
		env     string
		// culprit is the file or variable that the error must mention, or empty if no error is expected.
		culprit  string
		warnings int
	}{
		{name: "upstream's home", entries: files("k/bin/kafka-run-class.sh"), env: "KAFKA_HEAP_OPTS=-Xmx1g"},
		{name: "a second home", entries: files("x/bin/kafka-run-class.sh", "x/libs/a.jar"), culprit: "x/libs"},
		{name: "the output of a build", entries: files("k/connect/api/build/libs/a.jar"), culprit: "build/libs"},
		{name: "a colon in a name", entries: files("k/libs/a:b.jar"), culprit: "a:b.jar"},
		{name: "a Class-Path entry for a missing file is harmless", entries: classPath("lib/b.jar")},
		{name: "a Class-Path out of libs", entries: classPath("../b.jar"), culprit: "../b.jar"},
		{name: "CLASSPATH with the checked jars", env: "CLASSPATH=/k/libs/*"},
		{name: "CLASSPATH with an additional jar", env: "CLASSPATH=/a.jar:/k/libs/*", culprit: "CLASSPATH"},
		{name: "test jars", env: "INCLUDE_TEST_JARS=true", culprit: "INCLUDE_TEST_JARS"},
		{name: "a patched module", env: "KAFKA_OPTS=-Da=b --patch-module java.base=/a", culprit: "KAFKA_OPTS"},
		{name: "a Java agent", env: "KAFKA_OPTS=-javaagent:/a.jar", warnings: 1},
		{name: "a preloaded library", env: "LD_PRELOAD=/a.so", warnings: 1},
		{name: "a class data archive", entries: files("k/kafka.jsa"), warnings: 1},
		{name: "the JDK's own archive", entries: files("jdk/lib/server/classes.jsa")},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			base := newBase(t, test.entries...)
			base.Env = []string{test.env}

			coverage, err := base.Verify(nil, options)

			if test.culprit != "" {
				require.ErrorContains(t, err, test.culprit)
				assert.Equal(t, errkind.Integrity, errkind.Of(err))
				return
			}
			require.NoError(t, err)
			assert.Len(t, coverage.Warnings(), test.warnings)
		})
	}
}
