package minimal

import (
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// firstFormat is the commit that has written version 1 of each stored format.
const firstFormat = "6387a758"

// TestUpgrade follows the changelog. The programs and jars of firstFormat protect a cluster, run watch, and leave an
// election open. Today's finish that election, and return the cluster to stock jars.
func TestUpgrade(t *testing.T) {
	tier.Shard(t, "upgrade")
	oldPrograms := buildPrograms(t, firstFormat)
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		const topic = "orders"
		version := framework.MinimalVersionFor(mode)
		spec := usualCluster(mode)
		spec.Classpath = buildJars(t, oldPrograms, version)
		spec.Jars = map[string][]string{minimalJars: framework.PatchedWith(t, version, versions.Minimal).Patched}
		o := newOperator(framework.StartVersion(t, version, spec))
		today := o.observerctl
		o.observerctl = filepath.Join(oldPrograms, "observerctl")

		o.Create(topic, []int32{1, 2, 3})
		o.requireExit(exit.Done, "protect", "--all", "--observer", "4")
		o.follow(guide, "Promote with an audit log")
		o.fill(topic, 10, 1, 2, 3, 4)
		o.Kill(2, 3)
		o.fill(topic, 20, 1, 4)
		o.awaitAuditLog("promote", "promoted")
		o.Restart(2, 3)
		o.AwaitISR(topic, 1, 2, 3)
		o.awaitAuditLog("promote", "promoted", "demote", "demoted")

		o.Stop(4)
		o.fill(topic, 25, 1, 2, 3) // the election gives these records up
		o.Kill(1, 2, 3)
		o.Restart(4)
		o.AwaitLeader(topic, -1)
		o.requireExit(exit.Done, "elect", "--fenced")
		elected := o.fill(topic, 30, 4)
		require.NoError(t, o.watch.Terminate())
		auditLog := o.auditLog(t)

		o.observerctl = today
		o.follow(guide, "Promote with an audit log")
		o.requireExit(exit.Done, "elect")
		o.restartWith(minimalJars, o.Cluster.ControllerIDs()...)
		o.restartWith(minimalJars, 4, 1, 2, 3)
		o.AwaitISR(topic, 1, 2, 3, 4)
		o.awaitStatus(status.Degraded, "election-open")
		o.requireExit(exit.Done, "elect", "--restore")
		o.awaitObserver()
		for _, broker := range o.Cluster.BrokerIDs() {
			require.Equal(t, elected, o.Replica(t, broker, topic), "broker %d", broker)
		}
		require.NoError(t, o.watch.Terminate())
		require.Equal(t, auditLog, o.auditLog(t)[:len(auditLog)])

		o.follow("docs/ship/deploy.md", "Remove the patch")
		o.restartWith(framework.StockJars, append(o.Cluster.BrokerIDs(), o.Cluster.ControllerIDs()...)...)
		o.AwaitISR(topic, 1, 2, 3)
		final := o.fill(topic, 31, 1, 2, 3)
		assert.Subset(t, final, elected)
		for key := range o.Defaults(t, 1) {
			assert.NotContains(t, key, "observer.")
		}
	})
}

// buildPrograms returns a directory with both programs of a commit.
func buildPrograms(t *testing.T, commit string) string {
	source := t.TempDir()
	archive := filepath.Join(source, "source.tar")
	tier.Requires(t, exec.CommandContext(t.Context(),
		"git", "-C", framework.RepositoryPath(t, "."), "archive", "--output", archive, commit).Run())
	framework.Exec(t, "tar", "-xf", archive, "-C", source)
	framework.Exec(t, "go", "-C", source, "build", "-o", "bin/", "./cmd/...")
	return filepath.Join(source, "bin")
}

// buildJars returns the class path with the default profile that the observer-patch in a directory builds.
func buildJars(t *testing.T, programs, version string) []string {
	out := t.TempDir()
	framework.Exec(t, filepath.Join(programs, "observer-patch"), "apply", "--no-gradle", version, "--out", out)
	patched, err := filepath.Glob(filepath.Join(out, "*", "*.jar"))
	require.NoError(t, err)
	require.NotEmpty(t, patched)

	byName := lo.KeyBy(patched, filepath.Base)
	isReplaced := func(jar string) bool { return lo.HasKey(byName, filepath.Base(jar)) }
	return append(slices.DeleteFunc(slices.Clone(framework.Stock(t, version).Stock), isReplaced), patched...)
}

func (o *operator) requireExit(want int, args ...string) {
	code, output := o.run(append(args, "--bootstrap-server", o.Bootstrap())...)
	require.Equal(o, want, code, output)
}

// restartWith restarts one node after the other with the named jars.
func (o *operator) restartWith(jars string, nodes ...int32) {
	for _, id := range nodes {
		if o.Cluster.Node(id).Running() {
			o.Stop(id)
		}
		require.NoError(o, o.Cluster.SetClasspath(id, jars))
		o.Restart(id)
	}
}
