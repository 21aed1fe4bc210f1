package observerctl_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/samber/lo"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/tier"
)

// contract is a test case for the rules that every command that changes a cluster must follow, such as asking for
// confirmation first. It consists of a command line, and a situation in which that command has work to do.
type contract struct {
	line  string
	setup func(*ctltest.Incident)
	// needs are permissions without which the command must refuse.
	needs []kafka.Permission
	// removes is set for a command that changes files instead of sending requests. The command removes this file.
	removes string
	// spec selects the profile. The zero value is the full one.
	spec fakekafka.Spec
	// duplicates is set if a second run is documented to repeat the work of the first.
	duplicates bool
}

// notChanging lists the commands that need no contract because they do not change a cluster. It includes watch, which
// never prompts and has its own tests.
var notChanging = []string{
	"status", "lag", "watch", "context", "context add", "context use", "context list", "context delete",
}

var (
	toSeeAll    = kafka.OnTopics([]string{kafka.Wildcard}, kafka.OpDescribe)
	toConfigure = kafka.OnCluster(kafka.OpAlterConfigs)
	toAlter     = kafka.OnCluster(kafka.OpAlterConfigs, kafka.OpAlter)
	toMove      = slices.Concat(toAlter, kafka.OnTopics([]string{"orders"}, kafka.OpAlterConfigs))
)

// fullContracts has the contracts of the commands that the full profile adds.
var fullContracts []contract

func contracts() []contract {
	return append([]contract{
		{line: "promote 4", needs: slices.Concat(toConfigure, toSeeAll)},
		{line: "demote 3 --topic orders", needs: toConfigure},
		{line: "policy on --lease 9s", needs: slices.Concat(toConfigure, toSeeAll)},
		{
			line:  "policy reset --topic orders",
			setup: func(c *ctltest.Incident) { c.SetDefault("observer.topic.orders.promotion", "always") },
			needs: toConfigure,
		},
		{line: "protect --all --count 2 --replicas 2", needs: slices.Concat(toMove, toSeeAll)},
		{line: "drain 4", needs: slices.Concat(toMove, toSeeAll)},
		{line: "drain 4 --cancel", setup: func(c *ctltest.Incident) { c.Run(exit.Done, "drain 4") }, needs: toConfigure},
		{line: "reassign move.json", setup: writeMove, needs: toMove},
		{line: "reassign --cancel --throttle 0", setup: leaveThrottle, needs: toMove},
		{
			line: "elect --fenced", spec: minimalSpecs[1], setup: leaveStaleReplica,
			needs: slices.Concat(toMove, toSeeAll, kafka.ToReadGroups(kafka.Wildcard)),
		},
		{
			line: "elect --restore", spec: minimalSpecs[1],
			setup: func(c *ctltest.Incident) {
				leaveStaleReplica(c)
				c.Run(exit.Done, "elect --fenced")
				c.Start(1, 2)
			},
			needs: slices.Concat(toMove, toSeeAll),
		},
		{
			line: "accept-loss", spec: minimalSpecs[1], setup: loseReadRecords,
			needs: slices.Concat(toConfigure, toSeeAll, kafka.ToReadGroups(kafka.Wildcard)),
		},
	}, fullContracts...)
}

// leaveStaleReplica makes an election change the list, the order of the replicas, min.insync.replicas and a commit.
func leaveStaleReplica(c *ctltest.Incident) {
	c.CreateTopic(fakekafka.OffsetsTopic, 1, ctltest.OneObserver)
	c.Stop(3)
	c.WriteOrders(5)
	require.NoError(c.T, c.CommitOffset("billing", "orders", 0, 20, -1))
	c.SetTopicConfig("orders", kafka.MinISRKey, "3")
	c.Kill(1, 2)
	c.Start(3)
}

func writeMove(c *ctltest.Incident) {
	const move = `{"partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2, 3, 5]}]}`
	require.NoError(c.T, os.WriteFile("move.json", []byte(move), 0o600))
}

func leaveThrottle(c *ctltest.Incident) {
	c.SetTopicConfig("orders", kafka.ThrottledReplicas, kafka.OwnThrottleEntry(0, 4))
	c.SetBrokerConfig(4, kafka.FollowerRateKey, kafka.OwnRate(1_000_000))
}

func TestEveryClusterCommandHasAContract(t *testing.T) {
	lines := lo.Map(contracts(), func(k contract, _ int) string { return k.line })
	assert.Empty(t, clusterCommandsWithout(t, append(lines, notChanging...)), "add them to contracts, or to notChanging")
}

// clusterCommandsWithout returns the cluster commands that none of the command lines runs.
func clusterCommandsWithout(t *testing.T, lines []string) (missing []string) {
	root := observerctl.Commands(clitest.Env(io.Discard, io.Discard))
	covered := lo.Map(lines, func(line string, _ int) *cobra.Command {
		cmd, _, err := root.Find(strings.Fields(line))
		require.NoError(t, err)
		return cmd
	})

	var visit func(cmd *cobra.Command, inClusterGroup bool)
	visit = func(cmd *cobra.Command, inClusterGroup bool) {
		reachesCluster := inClusterGroup || cmd.Flags().Lookup("bootstrap-server") != nil
		if reachesCluster && !slices.Contains(covered, cmd) {
			missing = append(missing, cmd.CommandPath())
		}

		for _, sub := range cmd.Commands() {
			visit(sub, inClusterGroup || strings.Contains(sub.GroupID, " a cluster"))
		}
	}
	visit(root, false)
	return missing
}

func TestContract(t *testing.T) {
	for _, k := range contracts() {
		t.Run(k.line, func(t *testing.T) {
			t.Run("changes nothing without consent", func(t *testing.T) { k.with(t, k.checkConsent) })
			t.Run("asks once, and logs every request", func(t *testing.T) { k.with(t, k.checkRun) })

			if k.removes == "" {
				t.Run("checks permissions first", func(t *testing.T) { k.with(t, k.checkPermissions) })
			}
		})
	}
}

func TestInterruptedCommandIsFinishedByASecondRun(t *testing.T) {
	tier.CI(t)
	for _, k := range contracts() {
		// Interruptions of file operations are tested in package quorum.
		if k.removes == "" && !k.duplicates {
			t.Run(k.line, k.checkInterruptions)
		}
	}
}

func (k contract) with(t *testing.T, test func(*ctltest.Incident)) {
	ctltest.WithIncident(t, k.spec, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		if k.setup != nil {
			k.setup(c)
		}
		test(c)
	})
}

// trial is what a run has printed and done.
type trial struct {
	clitest.Result
	outcome  ctltest.Outcome
	requests int
	changed  bool
	prompts  int
}

// readFunc adapts a function to io.Reader, so that a test can act when the command reads its confirmation.
type readFunc func([]byte) (int, error)

func (f readFunc) Read(p []byte) (int, error) { return f(p) }

// try runs the command with -o json and the given flags, and types answer at the prompt. It requires the given exit
// code, that the output contains the cluster ID, and that nothing changes before the prompt.
func (k contract) try(c *ctltest.Incident, code int, flags, answer string) (tr trial) {
	c.T.Helper()

	var requests, changes atomic.Int32
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		requests.Add(1)
		if fakekafka.Mutates(req) {
			changes.Add(1)
		}
		return nil
	})
	changed := func() bool {
		_, err := os.Stat(k.removes)
		return changes.Load() > 0 || k.removes != "" && err != nil
	}
	c.Answer = readFunc(func(p []byte) (int, error) {
		tr.prompts++
		assert.False(c.T, changed(), "a change precedes the prompt")
		return copy(p, answer), io.EOF
	})

	tr.Result = c.Expect(code, strings.Fields(k.line+" -o json "+flags), "cluster: simulated\n")
	tr.requests = int(requests.Load())
	tr.changed = changed()

	require.NoError(c.T, json.Unmarshal([]byte(tr.Stdout), &tr.outcome), tr.Stdout)
	require.Equal(c.T, "simulated", tr.outcome.ID)
	require.Equal(c.T, tr.changed, tr.outcome.Confirmed)
	require.Equal(c.T, code != exit.Done, tr.outcome.Error != nil)
	return tr
}

func (tr trial) stepStates() []operate.StepState {
	return lo.Uniq(lo.Map(tr.outcome.Steps, func(s operate.StepOutcome, _ int) operate.StepState { return s.State }))
}

func (k contract) checkConsent(c *ctltest.Incident) {
	for _, flags := range []string{"--dry-run", "--dry-run --yes"} {
		dry := k.try(c, exit.Done, flags, "yes\n")
		require.False(c.T, dry.changed)
		require.Zero(c.T, dry.prompts)
		require.True(c.T, dry.outcome.DryRun)
		require.Equal(c.T, []operate.StepState{operate.StepPlanned}, dry.stepStates())
	}

	for _, answer := range []string{"no\n", "\n", ""} {
		declined := k.try(c, exit.Refused, "", answer)
		require.False(c.T, declined.changed)
		require.Equal(c.T, 1, declined.prompts)
		require.Equal(c.T, errkind.Refused, declined.outcome.Error.Kind)
	}

	scripted := k.try(c, exit.Done, "--yes", "")
	require.True(c.T, scripted.changed)
	require.Zero(c.T, scripted.prompts)
}

func (k contract) checkRun(c *ctltest.Incident) {
	run := k.try(c, exit.Done, "--log-level debug", "yes\n")
	require.True(c.T, run.changed)
	require.Equal(c.T, 1, run.prompts)
	require.Equal(c.T, []operate.StepState{operate.StepDone}, run.stepStates())

	require.Equal(c.T, run.requests, strings.Count(run.Stderr, " msg=request "))
	require.GreaterOrEqual(c.T, strings.Count(run.Stderr, ` msg="step done" `), len(run.outcome.Steps))
}

func (k contract) checkPermissions(c *ctltest.Incident) {
	require.NotEmpty(c.T, k.needs)

	// Each permission is denied alone, and then all together. Without a view of all topics, no plan is made.
	toPlan := lo.Without(k.needs, kafka.ToMonitor()...)
	for _, denied := range append(slices.Collect(slices.Chunk(k.needs, 1)), toPlan) {
		deny(c, denied)

		for _, flags := range []string{"", "--dry-run", "--yes"} {
			refused := k.try(c, exit.Refused, flags, "yes\n")
			require.False(c.T, refused.changed)
			require.Zero(c.T, refused.prompts)
			require.Subset(c.T, refused.outcome.MissingPermissions, denied)
		}
	}
}

// checkInterruptions interrupts the command at each of its requests in turn, and blocks any rollback. A second run must
// then produce the same state as an uninterrupted run.
func (k contract) checkInterruptions(t *testing.T) {
	var want map[string]any
	var requests int
	k.with(t, func(c *ctltest.Incident) {
		requests = k.try(c, exit.Done, "--yes", "").requests
		want = endState(c)
	})

	failedSteps := 0
	for n := 1; n <= requests; n++ {
		k.with(t, func(c *ctltest.Incident) {
			interrupted := k.interrupt(c, n)
			if slices.Contains(interrupted.stepStates(), operate.StepFailed) {
				failedSteps++
			}

			c.Run(exit.Done, k.line)
			require.Equal(c.T, want, endState(c), "after an interruption at request %d:\n%s", n, interrupted.Stderr)
		})
	}
	require.Positive(t, failedSteps, "no interruption has hit a step")
}

func (k contract) interrupt(c *ctltest.Incident, request int) trial {
	ctx, cancel := context.WithCancel(c.T.Context())
	defer cancel()
	c.Intercept(func(n int, _ int32, _ kmsg.Request) error {
		if n >= request {
			cancel()
		}
		return ctx.Err()
	})
	defer c.Intercept(nil)

	tr := trial{Result: c.Try(ctx, strings.Fields(k.line+" -o json")...)}
	synctest.Wait()
	require.NoError(c.T, json.Unmarshal([]byte(tr.Stdout), &tr.outcome), tr.Output())
	return tr
}

// endState returns everything that a command can change. It omits the content of the tool's own stored state, which
// includes timestamps.
func endState(c *ctltest.Incident) map[string]any {
	partition := c.Partition("orders", 0)
	state := map[string]any{
		"settings": c.Settings(),
		"keys":     slices.Sorted(maps.Keys(c.Defaults())),
		"topic":    c.TopicConfigs("orders"),
		"replicas": partition.Replicas,
		"leader":   partition.Leader,
		"ISR":      slices.Sorted(slices.Values(partition.ISR)),
	}

	for _, broker := range partition.Replicas {
		state[fmt.Sprint("records of broker ", broker)] = c.Records("orders", 0, broker)
		state[fmt.Sprint("settings of broker ", broker)] = c.BrokerConfigs(broker)
	}
	return state
}
