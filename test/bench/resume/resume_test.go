// Package resume_test measures how soon an application without transactions works again after its site has crashed,
// and which steps of 'observerctl failover' it waits for. The setup is that of the comparison with MirrorMaker 2.
package resume_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/localkafka"
	"observer-patch/test/bench/experiment"
	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/report"
	"observer-patch/test/framework/tier"
)

var (
	measure = flag.Bool("measure", false, "measure how soon writes and reads resume after a site has crashed")
	trials  = flag.Int("trials", 3, "the number of failovers in each case")
	binary  = flag.String("binary", "", "the absolute path of an observerctl to measure instead of the working tree's")
)

const (
	// topic is also the name of the group.
	topic           = "orders"
	observer        = 3
	statePartitions = 6
)

// The events that Application.java prints.
const (
	acknowledged = "ack"
	received     = "read"
)

// figure is one duration of a trial.
type figure struct {
	name    string
	seconds float64
}

// TestResumeTime prints the median and the range of each figure. Every trial has a new cluster.
func TestResumeTime(t *testing.T) {
	tier.Benchmark(t, *measure)
	tier.Requires(t, link.Available())
	var plain, loaded []figure
	for range *trials {
		t.Run("no transactions", func(t *testing.T) { plain = append(plain, trial(t, 0)...) })
		t.Run("large transaction log", func(t *testing.T) { loaded = append(loaded, trial(t, 300_000_000)...) })
	}

	table := report.NewTable("resume: seconds", "no transactions", "300 MB of `__transaction_state`")
	for _, row := range lo.UniqBy(slices.Concat(loaded, plain), func(f figure) string { return f.name }) {
		table.Row(row.name, summarize(plain, row.name), summarize(loaded, row.name))
	}
	fmt.Print(table)
}

func summarize(figures []figure, name string) string {
	samples := lo.FilterMap(figures, func(f figure, _ int) (float64, bool) { return f.seconds, f.name == name })
	slices.Sort(samples)
	switch n := len(samples); n {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("%.2f", samples[0])
	default:
		return fmt.Sprintf("%.2f (%.2f to %.2f)", samples[n/2], samples[0], samples[n-1])
	}
}

// site is a cluster with a Java producer and a Java consumer group.
type site struct {
	framework.Fixture
	experiment.CrashedSite
}

// trial crashes east, and fails over once its partitions have no leaders. stateBytes is the total size of
// __transaction_state. If it is 0, that topic does not exist.
func trial(t *testing.T, stateBytes int) []figure {
	observerctl := *binary
	if observerctl == "" {
		observerctl = framework.Observerctl(t)
	}
	s := startSite(t, stateBytes)
	s.startApplication()

	require.NoError(s, link.Of(s.Cluster).SetCut(link.CutAll))
	s.Kill(link.Of(s.Cluster).Nodes...)
	crashed := time.Now()
	s.AwaitLeader(topic, -1)

	began := time.Now()
	steps := s.failOver(observerctl)
	took := time.Since(began).Seconds()
	written, read := s.awaitAllPartitions(acknowledged, crashed), s.awaitAllPartitions(received, crashed)
	return append([]figure{
		{"**from the start of the command until writes resume**", written.Sub(began).Seconds()},
		{"**from then until reads resume**", read.Sub(written).Seconds()},
		{"the whole command", took},
		// The command does nothing but print after its last step.
		{"before the first step", took - lo.SumBy(steps, func(f figure) float64 { return f.seconds })},
	}, steps...)
}

func startSite(t *testing.T, stateBytes int) site {
	s := site{CrashedSite: experiment.NewCrashedSite()}
	s.Spec.Properties["transaction.state.log.num.partitions"] = fmt.Sprint(statePartitions)
	s.Fixture = framework.Start(t, s.Spec)
	for _, setting := range s.ClusterDefaults {
		key, value, _ := strings.Cut(setting, "=")
		s.Set(key, value)
	}

	s.CreatePartitions("__consumer_offsets", s.Assignment[:localkafka.OffsetsPartitions], "cleanup.policy=compact")
	if stateBytes > 0 {
		s.CreatePartitions("__transaction_state", s.Assignment[:statePartitions], "cleanup.policy=compact")
		s.FillTransactionLog(statePartitions, stateBytes/statePartitions)
	}
	s.CreatePartitions(topic, s.Assignment)
	s.AwaitISR(topic, link.Of(s.Cluster).Nodes...)
	return s
}

func (s site) logPath() string { return filepath.Join(s.Cluster.Dir, "application.log") }

// startApplication returns when the group has committed an offset in every partition, and the link has its latency.
func (s site) startApplication() {
	var settings strings.Builder
	names := map[string]string{"bootstrap.servers": s.Bootstrap(), "topic": topic, "consumer.group.id": topic}
	for key, value := range lo.Assign(s.Application, names) {
		fmt.Fprintf(&settings, "%s=%s\n", key, value)
	}
	source := framework.RepositoryPath(s, "test/bench/experiment/Application.java")
	kill, err := s.Cluster.StartClient(s.logPath(), framework.Stock(s, framework.Version).Stock,
		"-Xmx512m", source, s.File("application.properties", settings.String()))
	require.NoError(s, err)
	s.Cleanup(kill)

	s.Await("the group has committed", func(t *assert.CollectT) {
		offsets, err := s.Admin.FetchOffsets(s.Context(), topic)
		require.NoError(t, err)
		hasRead := func(o kadm.OffsetResponse) bool { return o.At > 0 }
		require.Equal(t, len(s.Assignment), lo.CountBy(offsets.Sorted(), hasRead))
	})
	require.NoError(s, link.Of(s.Cluster).SetLatency(s.RoundTrip/2))
	s.awaitAllPartitions(received, time.Now())
}

// failOver returns the durations of the command's steps. If the command fails, the test fails but continues.
func (s site) failOver(observerctl string) (steps []figure) {
	var stderr strings.Builder
	cmd := exec.CommandContext(s.Context(), observerctl, "failover", "--to", "west", "--fenced", "--yes", "-o", "json",
		"--bootstrap-server", s.Cluster.Node(observer).Addr())
	cmd.Dir = s.TempDir() // for exports
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	s.Log(&stderr)
	assert.NoError(s, err, "failover")

	var outcome struct {
		Steps []struct {
			Name    string
			Seconds float64
		}
	}
	require.NoError(s, json.Unmarshal(stdout, &outcome))
	for _, step := range outcome.Steps {
		steps = append(steps, figure{"step: " + step.Name, step.Seconds})
	}
	return steps
}

// awaitAllPartitions returns the time by which every partition had an event for a record that was sent after since.
func (s site) awaitAllPartitions(event string, since time.Time) (at time.Time) {
	s.Await("every partition has the event "+event, func(t *assert.CollectT) {
		log, err := os.ReadFile(s.logPath())
		require.NoError(t, err)
		seen := map[int]bool{}
		for line := range strings.Lines(string(log)) {
			fields, isEvent := strings.CutPrefix(line, event+" ")
			if !isEvent || !strings.HasSuffix(line, "\n") {
				continue
			}
			var partition int
			var number, sent, happened int64
			_, err := fmt.Sscan(fields, &partition, &number, &sent, &happened)
			require.NoError(t, err, line)
			if sent > since.UnixMilli() {
				seen[partition] = true
			}
			if len(seen) == len(s.Assignment) {
				at = time.UnixMilli(happened)
				return
			}
		}
		t.Errorf("%d of %d partitions have it", len(seen), len(s.Assignment))
	})
	return at
}
