package operate

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

// TestMinimalProfile operates three full replicas and an observer with the minimal profile of the patch, under load. It
// uses the commands of the profile's page, and the example that distributes the observer.ids file.
func TestMinimalProfile(t *testing.T) {
	tier.Shard(t, "operate")
	t.Run("kraft", func(t *testing.T) { operateMinimal(t, framework.Version, versions.KRaft) })
	t.Run("zk", func(t *testing.T) { operateMinimal(t, framework.MinimalZooKeeperModeVersion, versions.ZK) })
}

// fakeSSH runs a command for the node whose directory is given as the host. Files in that directory inject faults.
const fakeSSH = `#!/bin/bash
node=${*: -2:1} command=${*: -1}
[ -e "$node/down" ] && exit 255
[ -e "$node/full" ] && echo 'No space left on device' >&2 && exit 1
[ -e "$node/frozen" ] && exec sleep 3600
exec sh -c "${command//\/etc\/kafka/$node}"
`

type minimal struct {
	operator
	version string
	program string
}

func operateMinimal(t *testing.T, version string, mode versions.Mode) {
	f := framework.StartMinimal(t, version, localkafka.Spec{
		Mode:    mode,
		Brokers: 4,
		JMX:     true,
		Properties: map[string]string{
			"min.insync.replicas": "2", "offsets.topic.replication.factor": "4", "offsets.topic.num.partitions": "1",
		},
	}, 4)
	m := minimal{
		operator: operator{Fixture: f},
		version:  version,
		program:  framework.RepositoryPath(t, "examples/minimal/distribute-observer-ids"),
	}
	m.installSSH()

	m.followPage("Set up")
	traffic := m.StartTraffic("orders", 100)
	m.AwaitWrites(traffic, 20)
	m.AwaitGauges(1, framework.Gauges{"ObserverCount": 1, "ObserverCaughtUpCount": 1, "UnderReplicatedPartitions": 0})

	m.roll(traffic)
	m.followPage("Promote and demote")
	m.AwaitISR("orders", 1, 2, 3)
	m.failToDistribute()
	if mode == versions.KRaft {
		m.missTheController()
	}
	m.loseTwoZones(traffic)
	m.RequireAcknowledged("orders", traffic)
	m.loseAllFullReplicas(traffic.Acknowledged.Load())
}

func (m minimal) installSSH() {
	bin := m.TempDir()
	require.NoError(m, os.WriteFile(filepath.Join(bin, "ssh"), []byte(fakeSSH), 0o755))
	m.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	m.Setenv("BROKER_HOSTS", strings.Join(lo.Map(m.Cluster.BrokerIDs(), func(id int32, _ int) string {
		return m.Cluster.Node(id).Dir
	}), " "))
	m.Setenv("CONTROLLER_HOSTS", "")
	if controller := m.Cluster.Node(localkafka.FirstController); controller != nil {
		m.Setenv("CONTROLLER_HOSTS", controller.Dir)
	}
}

// inject creates a fault of fakeSSH on the nodes, and returns the function that ends it.
func (m minimal) inject(fault string, ids ...int32) (end func()) {
	for _, id := range ids {
		require.NoError(m, os.WriteFile(filepath.Join(m.Cluster.Node(id).Dir, fault), nil, 0o644))
	}
	return func() {
		for _, id := range ids {
			require.NoError(m, os.Remove(filepath.Join(m.Cluster.Node(id).Dir, fault)))
		}
	}
}

// followPage runs the commands of observerctl and of Kafka in one section of the page. A comment at the end of a line
// gives an exit code other than 0.
func (m minimal) followPage(section string) {
	_, text, found := strings.Cut(clitest.ReadFile(m, framework.RepositoryPath(m, "docs/ship/minimal-profile.md")),
		"\n## "+section+"\n")
	require.True(m, found, section)
	text, _, _ = strings.Cut(text, "\n## ")
	text = strings.NewReplacer(
		"kafka-1:9092", m.Cluster.Node(1).Addr(), "kafka-4:9092", m.Cluster.Node(4).Addr(),
		"./distribute-observer-ids", m.program,
	).Replace(text)

	lines := regexp.MustCompile(`(?m)^ *((?:observerctl|kafka-\S+\.sh) [^#\n]*)(# exits with 1)?`).
		FindAllStringSubmatch(text, -1)
	require.NotEmpty(m, lines, section)
	for _, line := range lines {
		words := strings.Fields(line[1])
		if words[0] != "observerctl" {
			out, err := m.Cluster.Node(4).RunTool(m.Context(), m.toolClass(words[0]), words[1:]...)
			require.NoError(m, err, "%s\n%s", line[1], out)
			require.NotRegexp(m, `Error|Exception`, out) // some tools exit with 0 after an error
			continue
		}

		if slices.Contains([]string{"promote", "demote"}, words[1]) {
			words = append(words, "--yes")
		}
		m.Converge()
		result := clitest.RunContext(m.Context(), words[1:]...)
		m.Logf("$ %s\n%s", line[1], result.Output())
		want := exit.Done
		if line[2] != "" {
			want = exit.Failed
		}
		require.Equal(m, want, result.Code)
	}
}

func (m minimal) toolClass(script string) string {
	if script == "kafka-consumer-groups.sh" && m.version == framework.MinimalZooKeeperModeVersion {
		return "kafka.admin.ConsumerGroupCommand"
	}
	return map[string]string{
		"kafka-topics.sh":          "org.apache.kafka.tools.TopicCommand",
		"kafka-configs.sh":         "kafka.admin.ConfigCommand",
		"kafka-leader-election.sh": "org.apache.kafka.tools.LeaderElectionCommand",
		"kafka-consumer-groups.sh": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
	}[script]
}

func (m minimal) roll(traffic *framework.Traffic) {
	for _, id := range m.Cluster.BrokerIDs() {
		m.Await(fmt.Sprint("broker ", id, " can restart"), func(t *assert.CollectT) {
			result := m.TryCommand("status", "--can-restart", fmt.Sprint(id))
			require.Equal(t, exit.Done, result.Code, result.Output())
		})
		m.Stop(id)
		m.AwaitWrites(traffic, 20)
		assert.Equal(m, exit.Failed, m.TryCommand("status", "--can-restart", fmt.Sprint(id%3+1)).Code)
		m.Restart(id)
	}
	m.awaitFindings(status.OK)
}

// awaitFindings waits for a report with the verdict, and with at least the given findings.
func (m minimal) awaitFindings(verdict status.Severity, ids ...status.ID) (report status.Report) {
	m.Await(fmt.Sprint("status is ", verdict, ids), func(t *assert.CollectT) {
		report = status.Report{}
		m.CommandJSON(t, &report, "status")
		require.Equal(t, verdict, report.Verdict, report.Findings)
		require.Subset(t, report.Findings.IDs(), ids)
	})
	return report
}

func (m minimal) failToDistribute() {
	m.Command(exit.Usage, "promote", "4", "--distribute", m.program+"-missing", "--yes")
	for _, id := range m.Cluster.BrokerIDs() {
		require.Equal(m, "4\n", clitest.ReadFile(m, m.Cluster.Node(id).IDsPath()))
	}

	for _, fault := range []string{"full", "frozen"} {
		end := m.inject(fault, 2)
		m.Command(exit.Failed, "promote", "4", "--distribute", m.program, "--timeout", "5s", "--yes")
		report := m.awaitFindings(status.Degraded, "files-differ")
		m.Command(exit.Failed, "status")
		end()

		step := report.Advice[0].Steps[0]
		m.Command(exit.Done, append(step.Args(advice.Connection{}), "--distribute", m.program, "--yes")...)
		m.AwaitISR("orders", 1, 2, 3)
	}
}

// missTheController promotes the observer on all nodes but the controller, which then keeps it out of the ISR.
func (m minimal) missTheController() {
	const rejection = "out of the ISRs"
	before := m.LogLines(m, localkafka.FirstController, rejection)
	end := m.inject("down", localkafka.FirstController)
	m.Command(exit.Failed, "promote", "4", "--distribute", m.program, "--timeout", "12s", "--yes")
	m.Await("status points to the controller", func(t *assert.CollectT) {
		var report status.Report
		m.CommandJSON(t, &report, "status")
		require.NotEmpty(t, report.Advice)
		require.Equal(t, advice.CheckControllerFiles, report.Advice[0].Steps[0].Kind, report.Advice)
	})
	assert.LessOrEqual(m, m.LogLines(m, localkafka.FirstController, rejection)-before, 2)
	assert.Positive(m, m.LogLines(m, localkafka.FirstController, rejection))

	end()
	m.Command(exit.Done, "demote", "4", "--distribute", m.program, "--yes")
}

func (m minimal) loseTwoZones(traffic *framework.Traffic) {
	state := filepath.Join(m.Cluster.Dir, "watch")
	watch := m.startWatch("--promote", "--distribute", m.program, "--state-dir", state, "--cooldown", "1s")

	end := m.inject("down", 1, 2)
	m.Kill(1)
	m.AwaitISR("orders", 2, 3)
	m.Kill(2)
	lost := time.Now()
	m.AwaitISR("orders", 3)
	shrunk := time.Now()
	m.AwaitISR("orders", 3, 4)
	m.AwaitWrites(traffic, 1)
	m.Logf("writes resumed %.1f s after the second loss, and %.1f s after the ISR shrank",
		time.Since(lost).Seconds(), time.Since(shrunk).Seconds())

	m.Restart(1, 2) // with their old files
	end()
	m.awaitEvents(filepath.Join(state, "audit.jsonl"), "promote", "promoted", "demote", "demoted")
	m.AwaitISR("orders", 1, 2, 3)
	require.NoError(m, watch.Terminate())
	m.awaitFindings(status.OK)
}

func (m minimal) loseAllFullReplicas(written int64) {
	var ahead kadm.Offsets
	ahead.AddOffset("orders", 0, 1<<30, -1)
	m.Await("the group has committed", func(t *assert.CollectT) {
		require.NoError(t, kadm.NewClient(m.Client()).CommitAllOffsets(m.Context(), "billing", ahead))
	})
	m.AwaitReplicated(4, "__consumer_offsets", 0)

	// Under load, the observer's high watermark is below its log end when the leader fails.
	producer := m.Client()
	var load sync.WaitGroup
	load.Go(func() {
		for producer.ProduceSync(m.Context(), &kgo.Record{Topic: "orders"}).FirstErr() == nil {
		}
	})
	m.Await("the observer has new records", func(t *assert.CollectT) {
		require.NotEmpty(t, m.Replica(t, 4, "orders").From(written+100))
	})
	m.inject("down", 1, 2, 3)
	m.Kill(1, 2, 3)
	producer.Close()
	load.Wait()
	m.AwaitLeader("orders", -1)
	m.Await("status points to the page", func(t *assert.CollectT) {
		var report status.Report
		m.CommandJSON(t, &report, "status")
		require.Equal(t, report.Partitions, report.Leaderless)
		require.NotEmpty(t, report.Advice)
		require.Equal(t, advice.HelpMinimal, report.Advice[len(report.Advice)-1].Steps[0].Kind)
	})

	m.followPage("Elect")
	end, err := framework.LogEnd(m.Context(), m.Cluster, 4, "orders")
	require.NoError(m, err)
	require.GreaterOrEqual(m, end, written)
	survivor := m.Client(kgo.SeedBrokers(m.Cluster.Node(4).Addr()))
	committed, err := kadm.NewClient(survivor).FetchOffsets(m.Context(), "billing")
	require.NoError(m, err)
	require.Equal(m, end, committed["orders"][0].At)
	require.NoError(m, m.Produce(survivor, "orders", "after the election", 100))
}
