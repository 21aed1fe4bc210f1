package classfile_test

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// classesOf returns the class files in the given artifacts of a Kafka version.
func classesOf(t testing.TB, version string, artifacts ...string) map[string][]byte {
	t.Helper()
	found := maventest.Resolve(t.Context(), t, version, "classpath/2.13", func(c maven.Coordinates) bool {
		return c.Classifier == "" && slices.Contains(artifacts, c.Artifact)
	})
	require.Len(t, found, len(artifacts))
	classes := make(map[string][]byte)
	for _, a := range found {
		j, err := jar.Open(a.Path)
		require.NoError(t, err)
		for _, name := range j.Names() {
			if strings.HasSuffix(name, ".class") {
				class, err := j.Read(name)
				require.NoError(t, err)
				classes[name] = class
			}
		}
		require.NoError(t, j.Close())
	}
	return classes
}

// Compares the offset, mnemonic and operand of every instruction with javap, for a tenth of the metadata module.
// 'make test-exhaustive' covers core, metadata and clients of two Kafka versions.
func TestDisassemblyMatchesJavap(t *testing.T) {
	step := 10
	versions := []string{"4.1.0"}
	artifacts := []string{"kafka-metadata"}
	if tier.All() {
		step = 1
		versions = []string{"3.7.1", "4.1.0"}
		artifacts = []string{"kafka_2.13", "kafka-metadata", "kafka-clients"}
	}
	for _, version := range versions {
		dir := t.TempDir()
		var files, want []string
		n := 0
		for _, class := range classesOf(t, version, artifacts...) {
			n++
			if n%step != 0 {
				continue
			}
			file := filepath.Join(dir, fmt.Sprintf("%d.class", n))
			require.NoError(t, os.WriteFile(file, class, 0o600))
			files = append(files, file)
			want = append(want, classfile.JavapLines(t, class)...)
		}
		list := filepath.Join(dir, "files")
		require.NoError(t, os.WriteFile(list, []byte(strings.Join(files, "\n")), 0o600))
		out, err := exec.CommandContext(t.Context(), "javap", "-J-Dfile.encoding=UTF-8", "-c", "-p", "@"+list).Output()
		if err != nil || len(out) == 0 { // javap before 20 does not support argument files
			out, err = exec.CommandContext(t.Context(), "javap", append([]string{"-c", "-p"}, files...)...).Output()
		}
		require.NoError(t, err)
		got := readJavap(t, out)
		for i := range min(len(got), len(want)) {
			require.Equal(t, got[i], want[i], "instruction %d of %d", i, len(want))
		}
		assert.Len(t, want, len(got))
		require.Greater(t, len(got), 100*len(files)/10)
		t.Logf("%s: %d classes, %d instructions", version, len(files), len(got))
	}
}

var (
	javapLine   = regexp.MustCompile(`^ +(\d+): ([a-z_0-9]+)(.*)$`)
	javapIndex  = regexp.MustCompile(`^ +#\d+(,  \d+)? +// `)
	javapSwitch = regexp.MustCompile(`^ +(-?\d+|default): (\d+)$`)
)

// readJavap takes the instructions out of the output of javap -c.
func readJavap(t *testing.T, out []byte) []string {
	t.Helper()
	var lines []string
	inSwitch := false
	scanner := bufio.NewScanner(bytes.NewReader(out))
	scanner.Buffer(nil, 1<<20)
	for scanner.Scan() {
		line := scanner.Text()
		if inSwitch {
			if m := javapSwitch.FindStringSubmatch(line); m != nil {
				lines[len(lines)-1] += " " + m[1] + ":" + m[2]
			} else {
				inSwitch = false
			}
			continue
		}
		m := javapLine.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		operand := m[3]
		if javapIndex.MatchString(operand) {
			operand = classfile.Simplify(operand[strings.Index(operand, "// ")+3:])
		} else if inSwitch = strings.HasSuffix(m[2], "switch"); inSwitch {
			operand = ""
		}
		lines = append(lines, strings.TrimSpace(m[1]+" "+m[2]+" "+strings.Join(strings.Fields(operand), " ")))
	}
	require.NoError(t, scanner.Err())
	return lines
}

// scala-library is included because it uses attributes that occur only in some Kafka versions, such as the marker for a
// single abstract method.
func TestCompareReleaseWithItself(t *testing.T) {
	tier.Shard(t, "pipeline")
	classes := classesOf(t, "4.1.0", "kafka_2.13", "kafka-metadata", "scala-library")
	start := time.Now()
	for name, class := range classes {
		result, err := classfile.CompareParsed(class, class)
		require.NoError(t, err, name)
		require.Equal(t, classfile.Equivalent, result.Level, "%s: %v", name, result.Diff)
		require.False(t, result.DebugDiffers, name)
	}
	t.Logf("%d classes in %s", len(classes), time.Since(start))
}

// BenchmarkCompareRelease compares all classes of core, metadata and clients with themselves, bypassing the shortcut
// for identical bytes. The budget is 2 s.
func BenchmarkCompareRelease(b *testing.B) {
	classes := classesOf(b, "4.1.0", "kafka_2.13", "kafka-metadata", "kafka-clients")
	for b.Loop() {
		for name, class := range classes {
			_, err := classfile.CompareParsed(class, class)
			require.NoError(b, err, name)
		}
	}
}
