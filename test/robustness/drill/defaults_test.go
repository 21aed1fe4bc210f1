package drill_test

import (
	"context"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"observer-patch/test/fakekafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
	"observer-patch/test/robustness/drill"
)

// TestKafkaDefaults crashes one site of a real cluster that uses Kafka's default settings, and checks that following
// observerctl's advice recovers it. The log directories are hidden from observerctl, as on an operator's own machine.
func TestKafkaDefaults(t *testing.T) {
	tier.Shard(t, "drills")
	tier.Root(t)
	r := startCluster(t, framework.Patched(t, framework.Version), drill.DefaultsLayout(), nil)
	r.t = t
	t.Cleanup(func() {
		require.NoError(t, r.cluster.Close())
		if !t.Failed() {
			require.NoError(t, r.cluster.Remove())
		}
	})
	t.Chdir(t.TempDir())

	logDir := r.cluster.Node(1).LogDirs()[0]
	require.DirExists(t, logDir)
	require.NoError(t, hiding(t.Context(), r.cluster.Dir, "test", "!", "-e", logDir).Run(), "the disks are visible")

	bootstrap := strings.Join(r.cluster.Addrs(), ",")
	result := drill.RunSiteLoss(t.Context(), r, func(ctx context.Context, args []string) drill.Output {
		return runProcess(t, hiding(ctx, r.cluster.Dir, "observerctl", withBootstrap(args, bootstrap)...))
	})
	requireRecoveredLoss(t, result)
}

// TestSiteLossOnModel runs the same drill on a simulated cluster, because TestKafkaDefaults is slow and rarely runs.
func TestSiteLossOnModel(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		model := drill.Model{Cluster: fakekafka.New(drill.DefaultsLayout().Spec)}
		requireRecoveredLoss(t, drill.RunSiteLoss(t.Context(), model, inProcess(model, "")))
	})
}

func requireRecoveredLoss(t *testing.T, result drill.Result) {
	report(t, 0, result)

	summary := drill.Summary{}
	summary.Add(result)
	require.NoError(t, summary.Verify([]drill.Check{drill.CheckFailover, drill.CheckShown, drill.CheckReturned}))
}

// hiding returns a command that runs program with an empty file system mounted over dir.
func hiding(ctx context.Context, dir, program string, args ...string) *exec.Cmd {
	const script = `mount -t tmpfs hidden "$0" && exec "$@"`
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", script, dir, program}, args...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	return cmd
}
