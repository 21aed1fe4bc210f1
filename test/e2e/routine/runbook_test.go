package routine

import (
	"bufio"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/contexts"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// rollingRestart returns the script in the documentation that calls itself rolling-restart.sh, on whichever page.
func rollingRestart(t *testing.T) string {
	block := regexp.MustCompile("(?s)```sh\n(#!/bin/sh\n# rolling-restart\\.sh.*?)```")
	docs := os.DirFS(framework.RepositoryPath(t, "docs"))
	var scripts []string
	require.NoError(t, fs.WalkDir(docs, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		page, err := fs.ReadFile(docs, path)
		for _, match := range block.FindAllSubmatch(page, -1) {
			scripts = append(scripts, string(match[1]))
		}
		return err
	}))
	require.Len(t, scripts, 1, "code blocks in docs that match %q", block)
	return scripts[0]
}

// TestRunbookHasARollingRestart notices without a cluster if an edit of the documentation loses the script.
func TestRunbookHasARollingRestart(t *testing.T) {
	rollingRestart(t)
}

// fakeSSH sends its arguments to the test, and waits until the test has carried out the command.
const fakeSSH = `#!/bin/sh
echo "$*" >&3
read -r reply
`

func TestRunbookRollingRestart(t *testing.T) {
	tier.Shard(t, "routine")
	c := startCluster(t, versions.KRaft)
	c.runRollingRestart(c.installScript(rollingRestart(t)))
	c.finish()
}

// installScript writes a script to a file, and sets up its commands and their connection. It returns the file's path.
func (c cluster) installScript(text string) string {
	t := c.T
	bin := t.TempDir()
	script := filepath.Join(bin, "rolling-restart.sh")
	require.NoError(t, os.WriteFile(script, []byte(text), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(bin, "ssh"), []byte(fakeSSH), 0o755))
	require.NoError(t, os.Symlink(framework.Observerctl(t), filepath.Join(bin, "observerctl")))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv(contexts.ConfigVariable, filepath.Join(t.TempDir(), "config"))
	t.Setenv(contexts.ContextVariable, "")

	framework.Exec(t, "observerctl", "context", "add", "prod", "--bootstrap-server", c.Cluster.Node(1).Addr())
	framework.Exec(t, "observerctl", "context", "use", "prod")
	return script
}

// runRollingRestart requires that a script restarts every node, and succeeds.
func (c cluster) runRollingRestart(script string) {
	var restarted []int32
	runScript(c.T, script, func(args string) {
		var id int32
		_, err := fmt.Sscanf(args, "kafka-%d sudo systemctl restart kafka\n", &id)
		require.NoError(c, err, "unexpected command: ssh %s", args)
		require.Contains(c, c.nodes(), id)
		c.stop(id)
		c.start(id)
		restarted = append(restarted, id)
	})
	require.ElementsMatch(c, c.nodes(), restarted)
}

// runScript requires that a script succeeds, and calls ssh whenever the script runs [fakeSSH].
func runScript(t *testing.T, script string, ssh func(args string)) {
	requests, requestWriter, err := os.Pipe()
	require.NoError(t, err)
	defer requests.Close()

	ctx, cancel := context.WithTimeout(t.Context(), 3*framework.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, script)
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout
	cmd.ExtraFiles = []*os.File{requestWriter}
	replies, err := cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	defer func() {
		replies.Close() // ends the script if ssh has failed the test
		require.NoError(t, cmd.Wait())
	}()
	require.NoError(t, requestWriter.Close())

	for lines := bufio.NewScanner(requests); lines.Scan(); {
		ssh(lines.Text())
		_, err := fmt.Fprintln(replies)
		require.NoError(t, err)
	}
}
