// Package failover tests the loss of a site on a real cluster while Kafka's Java clients are running. The site east
// holds the full replicas and fails, and the observers in west take over. The tests run the commands of the runbook,
// and check the records that the clients receive and the exit code of 'observerctl status'.
package failover

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl/recoverycmd"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// The pauses of a producer between two records, in milliseconds.
const (
	slowly  = "20"
	quickly = "4"
)

// variant describes one failover scenario. The zero value is the scenario of [TestSiteFailover].
type variant struct {
	name    string
	mode    versions.Mode
	version string
	// member lists additional settings for the consumer that keeps running.
	member []string
	// killed lists the brokers that crash. If east's brokers are not among them, east is cut off instead.
	killed []int32
	// args are further arguments of failover.
	args []string
	// interrupted kills the first failover, and runs the second in another directory.
	interrupted bool
	// inStages fails over one topic first, so that the coordinators run while the other topics have no leaders.
	inStages bool
}

func (v variant) cutsLink() bool { return !lo.Every(v.killed, east) }

// TestSiteFailover cuts east off from west and from the controller, but not from its producers.
func TestSiteFailover(t *testing.T) {
	tier.CI(t)
	run(t, variant{})
}

func TestSiteFailoverVariants(t *testing.T) {
	tier.Shard(t, "failover")
	for _, v := range []variant{
		{
			name:   "ZooKeeper, and east crashes while a static group member consumes",
			mode:   versions.ZK,
			killed: east,
			args:   []string{"--fenced"},
			member: []string{"group.instance.id=static"},
		},
		{
			name:    "named topics, with several transactions in one producer epoch, and one surviving observer",
			version: "3.9.2",
			args:    dataTopics,
			killed:  []int32{4},
		},
		{
			name:        "the command is killed while a KIP-848 group member consumes",
			interrupted: true,
			member:      []string{"group.protocol=consumer"},
		},
		{name: "one topic first", inStages: true},
	} {
		t.Run(v.name, func(t *testing.T) { run(t, v) })
	}
}

func run(t *testing.T, v variant) {
	s := startSites(t, v.mode, v.version)
	s.startApplications(v)
	s.fallBehind()
	rehearsal := s.rehearse(v)
	s.loseEast(v)
	outcome := s.failOver(v)
	s.requireAsRehearsed(v, rehearsal, outcome)
	s.requireServiceInWest(v)
	s.regainEast(v)
	s.salvage()
	s.switchBack()
}

// startApplications starts the producer "early", the consumer groups "live" and "stopped" that read its records, and
// two read_committed groups. "live" runs throughout the test, while "stopped" is offline during the failover.
//
// The commands for the Java clients are "produce NAME TOPIC PAUSE", "consume GROUP TOPIC", "stop NAME", "begin ID TOPIC
// VALUE", "commit ID" and "abort ID", where ID is a transactional ID.
func (s sites) startApplications(v variant) {
	s.ExhaustQuota(west...)
	s.inWest.do(append([]string{"consume", "live", "orders"}, v.member...)...)
	s.inWest.do("consume", "stopped", "orders")
	for _, topic := range []string{"payments", "refunds"} {
		s.inWest.do("consume", topic, topic, "isolation.level=read_committed", "auto.offset.reset=earliest")
	}
	s.inWest.awaitTotal(committed, "live", 1)
	s.inWest.awaitTotal(committed, "stopped", 1)
	s.inEast.do("produce", "early", "orders", slowly)
	s.inEast.transact("payer", "payments", "replicated")
	s.inEast.awaitTotal(acknowledged, "early", 20)
	s.awaitExit(exit.Done)
	s.Command(exit.Refused, "failover", "--to", "west", "--yes")
}

// fallBehind makes the observers miss records and transaction markers. The internal topics keep replicating.
func (s sites) fallBehind() {
	// Stop the read_committed consumers. If they read past the next transactions in east, they could not detect that those
	// transactions hang in west after the failover.
	s.inWest.do("stop", "payments")
	s.inWest.do("stop", "refunds")
	s.inEast.do("begin", "payer", "payments", "marker-lost")
	s.inEast.do("begin", "refunder", "refunds", "aborted")
	s.awaitReplicated("payments", "refunds")

	// Stop the producer before stopReplication moves the leaders. A record in flight could otherwise reach the observers
	// but not the next leader.
	s.inEast.do("stop", "early")
	s.stopReplication()
	s.inEast.do("produce", "east", "orders", slowly)

	s.inEast.do("commit", "payer")
	s.inEast.do("abort", "refunder")
	s.inEast.transact("payer", "payments", "lost")
	s.inEast.awaitMore(acknowledged, "east", 50)
	written := s.inEast.values(s, acknowledged, "east")
	s.inWest.awaitConsumed("stopped", written...)
	s.inWest.do("stop", "stopped")
	s.inWest.awaitMore(committed, "live", 1)
}

func (s sites) loseEast(v variant) {
	if v.cutsLink() {
		require.NoError(s, link.Of(s.Cluster).SetCut(link.CutAll))
		s.inEast.awaitMore(acknowledged, "east", 1)
	}
	s.Kill(v.killed...)
	s.Converge()
	s.resumeReplication()
	for _, topic := range dataTopics {
		require.Less(s, len(s.Replica(s, 3, topic)), len(s.Replica(s, 1, topic)), "west must lack batches of %s", topic)
	}
	s.Command(exit.Failed, "status")
}

func (s sites) failOver(v variant) recoverycmd.Outcome {
	// This producer waits for leaders, so it writes as soon as the failover allows. It has only one request in flight.
	// Otherwise, a leader could reject its first batch because of too few replicas and accept the second, after which the
	// first would be out of sequence forever.
	s.inWest.do("produce", "west", "orders", quickly, "max.in.flight.requests.per.connection=1")
	args := append([]string{"failover", "--to", "west", "--yes"}, v.args...)
	if slices.Contains(args, "--fenced") {
		s.Command(exit.Refused, lo.Without(args, "--fenced")...)
	}
	if v.inStages {
		s.Command(exit.Done, append(slices.Clone(args), "orders")...)
	}
	if v.interrupted {
		command := framework.StartDaemon(s, framework.Observerctl(s), slices.Concat(args, s.Connection)...)
		require.Eventually(s, func() bool {
			return s.Describe(s, 3, "__consumer_offsets").Partitions[0].Leader >= 0
		}, framework.Patience, 5*time.Millisecond, "the first election")
		command.Kill()
		s.Command(exit.Failed, "status")
		s.Chdir(s.TempDir())
	}
	outcome := s.outcomeOf(exit.Done, args...)
	s.Command(exit.Failed, "status")
	return outcome
}

func (s sites) requireServiceInWest(v variant) {
	// West's log must grow past the offsets that the groups committed in east. Only then can the test detect skipped
	// records.
	s.inWest.awaitTotal(acknowledged, "west", len(s.inWest.events(s, consumed, "stopped")))
	s.inWest.do("stop", "west")
	if v.cutsLink() {
		// The isolated leader's last acknowledgment must precede the new leader's first acknowledgment.
		inWest := s.inWest.events(s, acknowledged, "west")
		inEast := s.inEast.events(s, acknowledged, "east")
		require.Less(s, inEast[len(inEast)-1].at, inWest[0].at, "two leaders have acknowledged records")
	}

	s.inWest.do("consume", "stopped", "orders")
	for _, topic := range []string{"payments", "refunds"} {
		s.inWest.do("consume", topic, topic, "isolation.level=read_committed", "auto.offset.reset=earliest")
		s.inWest.transact("west-"+topic, topic, "new")
	}
	s.inWest.awaitConsumed("payments", "replicated", "marker-lost", "new")
	s.inWest.awaitConsumed("refunds", "new")
	for _, group := range []string{"stopped", "live"} {
		s.inWest.awaitConsumed(group, s.inWest.values(s, acknowledged, "west")...)
	}
}

func (s sites) regainEast(v variant) {
	require.NoError(s, link.Of(s.Cluster).SetCut(link.CutNothing))
	s.Restart(v.killed...)
	s.inEast.do("stop", "east") // the producer first resends the records that the old leader rejected
	s.Command(exit.Failed, "status")
}

// salvage recovers the lost records, and checks that a new consumer group can read every acknowledged record.
func (s sites) salvage() {
	s.succeed("salvage --export-dir incident --yes")
	s.awaitExit(exit.Done)
	s.CopyBack("incident", "orders", "payments")
	s.AwaitSameLogs()
	s.requireLeaders(west, slices.Concat(dataTopics, internalTopics)...)
	s.requireMinISR()

	s.inWest.do("consume", "audit", "orders", "auto.offset.reset=earliest")
	s.inWest.do("produce", "salvaged", "orders", slowly)
	s.inWest.awaitTotal(acknowledged, "salvaged", 1)
	s.inWest.do("stop", "salvaged")
	all := slices.Concat(s.inEast.values(s, acknowledged, ""), s.inWest.values(s, acknowledged, ""))
	for _, group := range []string{"audit", "stopped", "live"} {
		s.inWest.awaitConsumed(group, all...)
	}
	s.inWest.awaitConsumed("payments", "lost")
}

func (s sites) switchBack() {
	s.succeed("switchover --to east --all --yes")
	s.requireLeaders(east, slices.Concat(dataTopics, internalTopics)...)
	s.awaitExit(exit.Done)
	s.inEast.transact("back-in-east", "payments", "last")
	s.inWest.awaitConsumed("payments", "last")
	assert.Subset(s, []string{"new"}, s.inWest.values(s, consumed, "refunds"), "an aborted record is visible")
	s.inEast.requireNoFailure()
}

// TestFullReplicasReturnEmpty loses records and committed offsets without any failover: Kafka elects the empty brokers.
func TestFullReplicasReturnEmpty(t *testing.T) {
	tier.Shard(t, "failover")
	s := startSites(t, versions.KRaft, "")
	s.inWest.do("consume", "stopped", "orders")
	s.inWest.awaitTotal(committed, "stopped", 1)
	s.inEast.do("produce", "east", "orders", slowly)
	s.inWest.awaitTotal(consumed, "stopped", 50)
	s.inWest.do("stop", "stopped")
	s.inEast.awaitMore(acknowledged, "east", 50)
	s.inEast.do("stop", "east")
	s.awaitReplicated("orders")
	s.awaitExit(exit.Done)

	s.Kill(east...)
	s.Converge()
	for _, id := range east {
		require.NoError(s, s.Cluster.ReplaceDisk(id))
	}
	s.Restart(east...)
	for _, topic := range slices.Concat(dataTopics, internalTopics) {
		s.AwaitISR(topic, east...)
	}
	s.Command(exit.Failed, "status")
	s.Command(exit.Refused, "salvage", "--yes")
	s.succeed("salvage --empty-observers --export-dir incident --yes")
	s.awaitExit(exit.Done)
	s.CopyBack("incident", "orders")
	s.AwaitSameLogs()

	// On an idle topic, the group commits only once, so the earlier commits are counted before it starts.
	commits := len(s.inWest.events(s, committed, "stopped"))
	s.inWest.do("consume", "stopped", "orders")
	s.inWest.awaitTotal(committed, "stopped", commits+1)
	s.inWest.do("produce", "west", "orders", quickly)
	s.inWest.awaitTotal(acknowledged, "west", 1)
	s.inWest.awaitConsumed("stopped", append(s.inEast.values(s, acknowledged, "east"), "west-0")...)
}

// TestNobodyFetches checks that status reports a leader that reaches the controller, but to which no follower can
// connect.
func TestNobodyFetches(t *testing.T) {
	tier.Shard(t, "failover")
	tier.Requires(t, link.Available())
	f := framework.Start(t, localtest.Spec{
		Brokers:    4,
		Network:    link.To(1),
		Properties: map[string]string{"replica.lag.time.max.ms": fmt.Sprint(framework.Patience.Milliseconds())},
	})
	f.Set("observer.broker.ids", "4")
	f.Create("orders", []int32{1, 2, 3, 4})
	f.AwaitAnswer(f.ProbeWrites(1, "orders"), time.Time{}, nil)
	require.NoError(f, link.Of(f.Cluster).SetCut(link.CutInbound))
	defer func() { assert.NoError(f, link.Of(f.Cluster).SetCut(link.CutNothing)) }() // unblocks the pending write

	// Run status in the leader's network, because the leader cannot be reached from outside.
	line := f.Cluster.Node(1).Beside(framework.Observerctl(f), "status", "-o", "json", "--bootstrap-server", f.Bootstrap())
	var report status.Report
	f.Await("status reports a problem", func(t *assert.CollectT) {
		output, _ := exec.CommandContext(f.Context(), line[0], line[1:]...).Output() // status is expected to exit with 1
		require.NoError(t, json.Unmarshal(output, &report))
		require.NotEqual(t, status.OK, report.Verdict)
	})

	// Which followers have the last record is a matter of timing, but the first report must point to the leader.
	f.Log(report.Headline, report.Findings.Details())
	require.Equal(f, 1, report.Hanging)
	require.Equal(f, []int32{1}, report.Advice[0].Steps[0].Targets.Brokers)
}
