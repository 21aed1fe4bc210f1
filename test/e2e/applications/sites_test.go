// This file sets up the two-site cluster for recovery_test.go, and runs observerctl against it.
//
// The east site holds the full replicas, and the west site holds the observers.

package applications

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery/store"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/localtest"
)

var binary = flag.String("binary", "", "the absolute path of an observerctl to test instead of the working tree")

const tierMetadata = "__remote_log_metadata"

var coordinatorTopics = []string{"__consumer_offsets", "__transaction_state"}

// The assignments before and after replication stops. Brokers 1 and 2 are always in east, and 4 is in west.
var (
	initialReplicas = []int32{2, 1, 3, 4}
	laterReplicas   = []int32{1, 2, 3, 4}
)

// sites is a cluster of four brokers, whose controller and applications survive the loss of east.
type sites struct {
	framework.Fixture
	scenario
	java   *host
	topics []topic
	census census
	// exports is the directory that contains one export directory for each run of salvage.
	exports string
}

// topic describes a topic of an application.
type topic struct {
	name string
	// partitions defaults to 1.
	partitions int
	settings   []string
	// lags is set if the records written during the phase [lost] must not be replicated to the west site.
	lags    bool
	cleanup cleanup
}

// cleanup is how Kafka removes records from a topic's local logs during the test.
type cleanup int

const (
	never cleanup = iota
	byCompaction
	byRetention
)

func startSites(t *testing.T, sc scenario) *sites {
	racks := map[int32]string{}
	for _, broker := range initialReplicas {
		racks[broker] = "west"
		if slices.Contains(sc.east, broker) {
			racks[broker] = "east"
		}
	}

	dir := framework.ClusterDir(t)
	properties := lo.Assign(framework.TieredStorage(t, dir), map[string]string{
		"group.initial.rebalance.delay.ms":      "3000", // Kafka's default
		"log.cleaner.backoff.ms":                "200",
		"log.initial.task.delay.ms":             "0",
		"log.retention.check.interval.ms":       "500",
		"offsets.topic.num.partitions":          "1",
		"transaction.state.log.num.partitions":  "1",
		"replication.quota.window.size.seconds": "3600", // see ExhaustQuota

		"rlmm.config.remote.log.metadata.topic.replication.factor": "4",
	})
	f := framework.StartIn(t, dir, localtest.Spec{Brokers: 4, Racks: racks, Properties: properties})
	s := &sites{Fixture: f, scenario: sc, java: startHost(f), census: census{}, exports: t.TempDir()}
	t.Chdir(s.exports)

	s.AwaitISR(tierMetadata, laterReplicas...)
	s.moveLeaders(initialReplicas, tierMetadata)
	s.Set("observer.racks", "west")
	for _, name := range coordinatorTopics {
		s.Create(name, initialReplicas, "cleanup.policy=compact")
	}
	s.ExhaustQuota(s.west...)
	return s
}

func (s *sites) create(t topic) {
	s.CreatePartitions(t.name, slices.Repeat([][]int32{initialReplicas}, max(t.partitions, 1)), t.settings...)
	s.topics = append(s.topics, t)
}

func (s *sites) allTopics() []string {
	names := lo.Map(s.topics, func(t topic, _ int) string { return t.name })
	return slices.Concat(names, coordinatorTopics, []string{tierMetadata})
}

func (s *sites) laggingTopics() []string {
	names := lo.FilterMap(s.topics, func(t topic, _ int) (string, bool) { return t.name, t.lags })
	if s.losesTierMetadata {
		names = append(names, tierMetadata)
	}
	return names
}

func (s *sites) moveLeaders(replicas []int32, topics ...string) {
	for _, name := range topics {
		s.Reassign(name, replicas...)
	}

	s.Await("the preferred replicas lead", func(t *assert.CollectT) {
		described, err := s.Admin.ListTopics(s.Context(), topics...)
		require.NoError(t, err)
		_, err = s.Admin.ElectLeaders(s.Context(), kadm.ElectPreferredReplica, described.TopicsSet())
		require.NoError(t, err)

		for _, name := range topics {
			for _, p := range s.Describe(t, 4, name).Partitions {
				require.Equal(t, replicas[0], p.Leader, name)
			}
		}
	})
	s.Converge()
}

// stopReplication keeps the lagging topics from reaching west. Commits and transaction states still arrive there.
func (s *sites) stopReplication() {
	s.awaitReplicated(s.allTopics())

	// Only the brokers in west have a throttle rate, so replication within east continues.
	s.ConfigureTopics(kafka.ThrottledReplicas, "*", s.laggingTopics()...)
	s.moveLeaders(laterReplicas, s.laggingTopics()...)
}

func (s *sites) awaitReplicated(topics []string) {
	s.Await("west has caught up", func(t *assert.CollectT) {
		for _, name := range topics {
			for _, observer := range s.west {
				require.Zero(t, len(s.onDisk(1, name).without(s.onDisk(observer, name))), name)
			}
		}
	})
}

func (s *sites) loseEast() {
	s.awaitReplicated(lo.Without(s.allTopics(), s.laggingTopics()...))
	s.Kill(s.east...)
	s.Converge()
	s.ConfigureTopics(kafka.ThrottledReplicas, "", s.laggingTopics()...)

	for _, name := range s.laggingTopics() {
		for _, observer := range s.west {
			missing := s.onDisk(1, name).without(s.onDisk(observer, name))
			require.NotEmpty(s, missing, "broker %d must lack records of %s", observer, name)
		}
	}
}

func (s *sites) assertLeadersIn(site []int32) {
	s.Helper()
	for _, name := range s.allTopics() {
		for _, p := range s.Describe(s, 4, name).Partitions {
			assert.Contains(s, site, p.Leader, "the leader of %s-%d", name, p.Partition)
		}
	}
}

func (s *sites) newExportDir() string {
	dir, err := os.MkdirTemp(s.exports, "salvage-")
	require.NoError(s, err)
	return dir
}

// step runs a part of the test, and then counts the copies of each record.
func (s *sites) step(name string, do func()) {
	s.Helper()
	began := time.Now()
	do()

	s.countCopies()
	s.assertCopies(name)
	s.Logf("--- %s (%.1f s)", name, time.Since(began).Seconds())
}

func (s *sites) tryCommand(args ...string) clitest.Result {
	if *binary == "" {
		return s.TryCommand(args...)
	}

	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(s.Context(), *binary, slices.Concat(args, s.Connection)...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		fmt.Fprintln(&stderr, err)
	}
	return clitest.Result{Code: cmd.ProcessState.ExitCode(), Stdout: stdout.String(), Stderr: stderr.String()}
}

// command runs observerctl, and keeps counting the copies of each record until it exits.
func (s *sites) command(code int, args ...string) {
	s.Helper()
	s.Converge()

	exited := make(chan clitest.Result, 1)
	go func() { exited <- s.tryCommand(args...) }()
	for {
		select {
		case <-time.After(censusInterval):
			s.countCopies()
		case result := <-exited:
			s.Logf("$ observerctl %s\n%s", strings.Join(args, " "), result.Output())
			assert.Equal(s, code, result.Code, "the exit code of %s", args)
			s.Converge()
			return
		}
	}
}

// awaitSuccess repeats a read-only command until it succeeds, which gives the replicas time to catch up.
func (s *sites) awaitSuccess(args ...string) {
	s.Helper()
	s.Await(fmt.Sprint(args, " succeeds"), func(t *assert.CollectT) {
		result := s.tryCommand(args...)
		require.Equal(t, exit.Done, result.Code, result.Output())
	})
}

func (s *sites) report() (report store.Report) {
	s.Helper()
	result := s.tryCommand("salvage", "report", "-o", "json")
	require.NoError(s, json.Unmarshal([]byte(result.Stdout), &report), result.Output())
	return report
}

// export returns the summary of the recovery's only export directory.
func (s *sites) export() store.ExportSummary {
	s.Helper()
	exports := s.report().Exports
	require.Len(s, exports, 1)
	return exports[0]
}

func (s *sites) exportedRecords(name string) (records int64) {
	for _, p := range s.export().Partitions {
		if p.Topic == name {
			records += p.Records
		}
	}
	return records
}

// assertAction asserts that the report asks a topic's owner for an action.
func (s *sites) assertAction(name string, kind store.ActionKind) bool {
	s.Helper()
	action, _ := lo.Find(s.report().Applications, func(a store.Action) bool { return a.Kind == kind })
	return assert.Contains(s, action.Subjects, name, kind)
}
