// This file profiles the brokers during the throughput benchmark, to find the share of CPU time spent in patched lines.

package throughput

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sourcegraph/go-diff/diff"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/localkafka"
)

// startProfiler starts Java Flight Recorder on brokers. The returned function stops it and returns the 'jfr print'
// output of the given brokers.
func startProfiler(t *testing.T, c *localkafka.Cluster, brokers []int32) func(of []int32) []byte {
	command := func(program string, args ...string) []byte {
		out, err := exec.CommandContext(t.Context(), program, args...).Output()
		require.NoError(t, err, "%s %v: %s", program, args, out)
		return out
	}
	pid := func(id int32) string { return strconv.Itoa(c.Node(id).PID()) }
	for _, id := range brokers {
		command("jcmd", pid(id), "JFR.configure", "repositorypath="+c.Node(id).Dir)
		command("jcmd", pid(id), "JFR.start", "name=throughput", "settings=profile")
	}
	return func(of []int32) (printed []byte) {
		file := filepath.Join(t.TempDir(), "throughput.jfr")
		for _, id := range brokers {
			command("jcmd", pid(id), "JFR.stop", "name=throughput", "filename="+file)
			if slices.Contains(of, id) {
				printed = append(printed, command("jfr", "print", "--events", "jdk.ExecutionSample", "--stack-depth",
					"64", file)...)
			}
		}
		return printed
	}
}

// patchedLines returns the lines that a diff file adds or changes, as class:line.
func patchedLines(t *testing.T, file string) map[string]lineKind {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	files, err := diff.ParseMultiFileDiff(text)
	require.NoError(t, err)
	lines := map[string]lineKind{}
	for _, f := range files {
		_, class, found := strings.Cut(f.NewName, "/src/main/")
		require.True(t, found, f.NewName)
		_, class, _ = strings.Cut(strings.TrimSuffix(class, filepath.Ext(class)), "/") // java or scala
		for _, h := range f.Hunks {
			at := int(h.NewStartLine)
			kind := added
			for line := range bytes.Lines(h.Body) {
				switch line[0] {
				case ' ':
					kind = added
				case '-':
					kind = changed
				case '+':
					lines[strings.ReplaceAll(class, "/", ".")+":"+strconv.Itoa(at)] = kind
				}
				if line[0] != '-' {
					at++
				}
			}
		}
	}
	require.NotEmpty(t, lines)
	return lines
}
