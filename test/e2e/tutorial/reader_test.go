// This file simulates a reader of the tutorial, who types its commands into a shell.

package tutorial

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli"
	"observer-patch/internal/cluster/contexts"
	"observer-patch/internal/demo"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
)

// kafkaVersion is the Kafka version that 'make kafka' builds and 'demo up' runs by default.
const kafkaVersion = "4.1.0"

// reader is a user with a terminal, in a directory that looks like a clone after 'make kafka'.
type reader struct {
	testing.TB
	dir  string
	tool string
	// variables holds the export and unset commands entered so far. They are replayed in the new shell of each command.
	variables string
}

// ownContexts returns the connection contexts that the reader had before the tutorial. The current context has an
// unreachable address, so that any command that uses it by mistake fails.
func ownContexts() *contexts.File {
	return &contexts.File{Current: "prod", Contexts: map[string]contexts.Context{"prod": {Bootstrap: "127.0.0.1:1"}}}
}

func newReader(t testing.TB) *reader {
	r := &reader{TB: t, dir: framework.ClusterDir(t), tool: framework.Tool(t)}
	require.NoError(t, os.Symlink(filepath.Dir(framework.Observerctl(t)), r.path("bin")))
	bundle := framework.BundleWith(t, kafkaVersion, versions.Minimal)
	require.NoError(t, os.Symlink(filepath.Dir(bundle), r.path("dist")))
	require.NoError(t, ownContexts().Write(r.path("contexts.yaml")))
	framework.Stock(t, kafkaVersion) // download the jars now, so that the commands do not have to

	t.Setenv("XDG_STATE_HOME", r.path("state"))
	t.Setenv(contexts.ConfigVariable, r.path("contexts.yaml"))
	t.Setenv(contexts.ContextVariable, "")
	t.Setenv("COLUMNS", "80")
	r.removeClusterAtExit()
	return r
}

// removeClusterAtExit runs 'demo down' when a pipe closes, so that not even a killed test leaves a cluster running.
func (r *reader) removeClusterAtExit() {
	const script = `trap '' INT; read -r _; cp -r state/*/nodes kept-nodes; "$0" demo down`
	cleaner := exec.Command("sh", "-c", script, r.tool)
	cleaner.Dir = r.dir
	pipe, err := cleaner.StdinPipe()
	require.NoError(r, err)
	require.NoError(r, cleaner.Start())

	r.Cleanup(func() {
		assert.NoError(r, pipe.Close())
		assert.NoError(r, cleaner.Wait())
	})
}

func (r *reader) path(name string) string { return filepath.Join(r.dir, name) }

func (r *reader) logDirs() []string {
	dirs, err := filepath.Glob(r.path("state/*/nodes/*/data"))
	require.NoError(r, err)
	return dirs
}

// enter runs a line in a shell, answers yes if asked, requires the exit code, and returns what a terminal would show.
func (r *reader) enter(code int, line string) string {
	shell := exec.CommandContext(r.Context(), "sh", "-c", r.variables+line)
	shell.Dir = r.dir
	shell.Stdin = strings.NewReader("yes\n")

	began := time.Now()
	output, err := shell.CombinedOutput()
	r.Logf("$ %s (%.1f s)\n%s", line, time.Since(began).Seconds(), output)
	require.Equal(r, code, shell.ProcessState.ExitCode(), "%s: %v", line, err)

	if strings.HasPrefix(line, "export ") || strings.HasPrefix(line, "unset ") {
		r.variables += line + "\n"
	}
	return regexp.MustCompile(`Type\syes: `).ReplaceAllString(string(output), "${0}yes\n")
}

// anonymize removes this machine's paths and name from output.
func (r *reader) anonymize(output string) string {
	host, err := os.Hostname()
	require.NoError(r, err)

	output = strings.ReplaceAll(output, r.dir, "~/observer-patch")
	return regexp.MustCompile(`\b`+regexp.QuoteMeta(host)+`\b`).ReplaceAllString(output, "laptop")
}

// query decodes the JSON output of a command. It ignores the exit code, which is nonzero for an unhealthy cluster.
func (r *reader) query(result any, args ...string) {
	program := r.path("bin/" + cli.ProgramOf(args[0]))
	output, err := exec.CommandContext(r.Context(), program, append(args, "-o", "json")...).Output()
	require.NoError(r, json.Unmarshal(output, result), "%v: %v", args, err)
}

func (r *reader) state() (state demo.State) {
	r.query(&state, "demo", "status")
	return state
}

func (r *reader) contexts() *contexts.File {
	saved, err := contexts.Read(r.path("contexts.yaml"))
	require.NoError(r, err)
	return saved
}

// requireRemoved checks that nothing is left of a cluster, and that the reader's own contexts are as they were.
func (r *reader) requireRemoved(state demo.State) {
	for _, pid := range processes(state) {
		require.False(r, isRunning(pid), "process %d", pid)
	}

	files, err := os.ReadDir(r.path("state"))
	require.NoError(r, err)
	require.Empty(r, files)
	require.Equal(r, ownContexts(), r.contexts())
}

// processes returns the process IDs of a cluster whose nodes are all running.
func processes(state demo.State) []int {
	pids := []int{state.SupervisorPID}
	for _, node := range state.Nodes {
		pids = append(pids, node.PID)
	}
	return pids
}

// isRunning is false for a zombie, which a container without an init process never reaps.
func isRunning(pid int) bool {
	_, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	return err == nil
}
