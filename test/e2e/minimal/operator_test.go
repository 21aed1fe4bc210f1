package minimal

import (
	"flag"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/fault"
	"observer-patch/test/framework/localtest"
)

// commandLine matches a command of observerctl or of Kafka. A comment at its end gives an exit code other than 0.
var commandLine = regexp.MustCompile(`(?m)^ *((?:observerctl|kafka-\S+\.sh) [^#\n]*)(# exits with 1)?`)

const (
	readme  = "README.md"
	guide   = "docs/operate/adopt.md"
	runbook = "docs/operate/runbook.md"
)

var cooldown = flag.Duration("cooldown", 45*time.Second, "the cooldown of watch; 0 keeps its default of five minutes")

// An operator types the commands of the documentation.
type operator struct {
	framework.Fixture
	observerctl string
	// home is the operator's home directory.
	home  string
	watch *framework.Daemon
}

func newOperator(f framework.Fixture) *operator {
	o := &operator{Fixture: f, observerctl: framework.Observerctl(f), home: f.TempDir()}
	o.Connection = []string{"--bootstrap-server", o.Cluster.Node(4).Addr()}
	f.Chdir(o.home)
	return o
}

// inBothModes runs a test with KRaft and with ZooKeeper.
func inBothModes(t *testing.T, test func(*testing.T, versions.Mode)) {
	for _, mode := range []versions.Mode{versions.KRaft, versions.ZK} {
		t.Run(string(mode), func(t *testing.T) { test(t, mode) })
	}
}

// A starter starts a cluster with one profile.
type starter func(localtest.Spec) framework.Fixture

// inBothProfiles is like inBothModes, with each profile in turn.
func inBothProfiles(t *testing.T, test func(*testing.T, versions.Mode, starter)) {
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		t.Run("minimal", func(t *testing.T) {
			test(t, mode, func(spec localtest.Spec) framework.Fixture { return framework.StartMinimal(t, spec) })
		})
		t.Run("full", func(t *testing.T) {
			test(t, mode, func(spec localtest.Spec) framework.Fixture {
				return framework.StartVersion(t, framework.MinimalVersionFor(mode), spec)
			})
		})
	})
}

// startControl starts a cluster without the patch.
func startControl(t *testing.T, spec localtest.Spec) framework.Fixture {
	version := framework.MinimalVersionFor(spec.Mode)
	spec.Classpath = framework.Stock(t, version).Stock
	return framework.StartVersion(t, version, spec)
}

// usualCluster returns four brokers with Kafka's default settings, except for those that every production cluster sets.
func usualCluster(mode versions.Mode) localtest.Spec {
	return localtest.Spec{Mode: mode, Brokers: 4, KafkaDefaults: true, Properties: map[string]string{
		"default.replication.factor": "3", "min.insync.replicas": "2", "num.partitions": "4",
		"log.cleaner.dedupe.buffer.size": "4194304", // the default does not fit into the test's heaps
	}}
}

type command struct {
	words []string
	code  int
}

// commandsIn returns the commands in one section of a page, with the addresses of this cluster.
func (o *operator) commandsIn(page, section string) (commands []command) {
	_, text, found := strings.Cut(clitest.ReadFile(o, framework.RepositoryPath(o, page)), "## "+section+"\n")
	require.True(o, found, section)
	text, _, _ = strings.Cut(text, "\n##")
	text = strings.NewReplacer("kafka-1:9092", o.Cluster.Node(1).Addr(), "kafka-4:9092", o.Cluster.Node(4).Addr()).
		Replace(text)

	for _, line := range commandLine.FindAllStringSubmatch(text, -1) {
		c := command{words: strings.Fields(line[1]), code: exit.Done}
		if line[2] != "" {
			c.code = exit.Failed
		}
		commands = append(commands, c)
	}
	require.NotEmpty(o, commands, section)
	return commands
}

// follow runs the commands of a section.
func (o *operator) follow(page, section string) {
	for _, c := range o.commandsIn(page, section) {
		switch last := len(c.words) - 1; {
		case c.words[0] != "observerctl":
			out, err := o.Cluster.Node(4).RunTool(o.Context(), toolClasses[c.words[0]], c.words[1:]...)
			require.NoError(o, err, "%s\n%s", c.words, out)
			require.NotRegexp(o, `Error|Exception`, out) // some tools exit with 0 after an error
		case c.words[last] == "&":
			// The daemon has a log of its own.
			args := append(o.environment(lo.Without(c.words[1:last], ">watch.log")), "--listen", "127.0.0.1:0")
			if *cooldown > 0 {
				args = append(args, "--cooldown", cooldown.String())
			}
			o.watch = framework.StartDaemon(o, "env", args...)
		default:
			code, _ := o.run(c.words[1:]...)
			require.Equal(o, c.code, code)
		}
	}
}

// environment returns the arguments with which env runs observerctl in the operator's home directory.
func (o *operator) environment(args []string) []string {
	return append([]string{"-u", "XDG_CONFIG_HOME", "-u", "XDG_STATE_HOME", "HOME=" + o.home, o.observerctl}, args...)
}

// run runs observerctl, and answers its question with yes.
func (o *operator) run(args ...string) (code int, output string) {
	began := time.Now()
	cmd := exec.CommandContext(o.Context(), "env", o.environment(args)...)
	cmd.Stdin = strings.NewReader("yes\n")
	out, _ := cmd.CombinedOutput() // the caller checks the exit code
	o.Logf("$ observerctl %s (%.1f s)\n%s", strings.Join(args, " "), time.Since(began).Seconds(), out)
	return cmd.ProcessState.ExitCode(), string(out)
}

// toolClasses maps Kafka's scripts to their main classes.
var toolClasses = map[string]string{
	"kafka-configs.sh":         "kafka.admin.ConfigCommand",
	"kafka-leader-election.sh": "org.apache.kafka.tools.LeaderElectionCommand",
}

// awaitObserver waits until broker 4 is the observer of every partition, and all other replicas are in sync.
func (o *operator) awaitObserver() {
	o.Await("broker 4 is the observer", func(t *assert.CollectT) {
		all, err := o.Admin.ListTopicsWithInternal(o.Context())
		require.NoError(t, err)
		all.EachPartition(func(p kadm.PartitionDetail) {
			require.Equal(t, []int32{4}, lo.Without(p.Replicas, p.ISR...), "%+v", p)
		})
	})
	o.awaitStatus(status.OK)
}

// awaitStatus waits for a report with the verdict, and with at least the given findings.
func (o *operator) awaitStatus(verdict status.Severity, ids ...status.ID) {
	o.Await(fmt.Sprint("status is ", verdict, ids), func(t *assert.CollectT) {
		var report status.Report
		o.CommandJSON(t, &report, "status")
		require.Equal(t, verdict, report.Verdict, report.Findings)
		require.Subset(t, report.Findings.IDs(), ids)
	})
}

// obeyStatus follows the advice of status until the cluster is healthy.
func (o *operator) obeyStatus() {
	for range 6 {
		if o.obeyOnce() == nil {
			return
		}
	}
	o.Fatal("the advice does not lead to a healthy cluster")
}

// obeyOnce carries out the first advised procedure as far as that is possible without the lost brokers, and returns its
// steps. It returns nil if the cluster is healthy.
func (o *operator) obeyOnce(lost ...int32) []advice.Step {
	isImpossible := func(s advice.Step) bool {
		if s.Kind == advice.HelpRunbook { // while brokers are lost, this operator chooses the election
			return len(lost) > 0
		}
		return s.Kind == advice.Lag || s.Kind == advice.StartBrokers && lo.Every(lost, s.Targets.Brokers)
	}
	var chosen advice.Procedure
	o.Await("status is healthy, or advises a change", func(t *assert.CollectT) {
		var report status.Report
		o.CommandJSON(t, &report, "status")
		chosen = advice.Procedure{}
		if report.Verdict != status.OK {
			chosen, _ = lo.Find(report.Advice, func(p advice.Procedure) bool { return !isImpossible(p.Steps[0]) })
			require.NotEmpty(t, chosen.Steps, report.Findings)
		}
	})
	o.Log(o.TryCommand("status").Output())
	for _, step := range chosen.Steps {
		if step.Kind == advice.StartBrokers {
			step.Targets.Brokers = lo.Without(step.Targets.Brokers, lost...)
		}
		o.perform(step)
	}
	return chosen.Steps
}

func (o *operator) perform(step advice.Step) {
	switch step.Kind {
	case advice.StopBrokers:
		for _, id := range step.Targets.Brokers {
			if o.Cluster.Node(id).Running() {
				require.NoError(o, fault.Stop(id).Inject(o.Context(), o.Cluster))
			}
		}
		o.Connection = []string{"--bootstrap-server", o.Bootstrap()}
		o.Converge()
	case advice.StartBrokers:
		o.Restart(step.Targets.Brokers...)
		o.Converge()
	case advice.Lag: // obeyOnce waits
	default:
		args := step.Args(advice.Connection{})
		require.NotEmpty(o, args, "cannot perform %s", step)
		if !slices.Contains(args, "export") {
			args = append(args, "--yes")
		}
		o.Command(exit.Done, args...)
	}
}

// createTopic lets Kafka place a topic with the default replication factor.
func (o *operator) createTopic(topic string, partitions int32) {
	_, err := o.Admin.CreateTopic(o.Context(), partitions, -1, nil, topic)
	require.NoError(o, err)
	o.AwaitPartitions(topic, "leaders", func(p localkafka.Partition) bool { return p.Leader >= 0 })
}
