package ledger

import (
	"encoding/json"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

var elections = flag.Int("elections", len(outages), "the number of elections in each mode")

// lag says what the observer lacks when east fails.
type lag string

const (
	// someTopics leaves the coordinators' logs complete, but not the lagging topics.
	someTopics lag = "some topics lag"
	everyTopic lag = "all topics lag"
	noLag      lag = "no lag"
)

// outage is one loss of east on the minimal profile. The producers always keep running.
type outage struct {
	lag      lag
	isSilent bool
	// killsConsumers is set if the consumers are killed before the election. Otherwise, they run until elect names them.
	killsConsumers bool
}

var outages = []outage{
	{lag: someTopics, isSilent: true},
	{lag: everyTopic, killsConsumers: true},
	{lag: noLag, killsConsumers: true},
	{lag: someTopics},
	{lag: everyTopic, isSilent: true, killsConsumers: true},
}

// electingLedger has one observer, which is broker 3.
type electingLedger struct {
	*ledger
	killConsumers func()
}

func TestElectionsWithKRaft(t *testing.T) {
	tier.Shard(t, "elections-kraft")
	runElections(t, versions.KRaft)
}

func TestElectionsWithZooKeeper(t *testing.T) {
	tier.Shard(t, "elections-zk")
	runElections(t, versions.ZK)
}

// runElections runs 'observerctl elect' while the applications keep running.
func runElections(t *testing.T, mode versions.Mode) {
	l := startElectingLedger(t, mode)
	for i := 0; i < *elections && !t.Failed(); i++ {
		l.survive(outages[i%len(outages)])
	}
}

func startElectingLedger(t *testing.T, mode versions.Mode) *electingLedger {
	tier.Requires(t, link.Available())
	spec := localtest.Spec{
		Mode: mode, Brokers: 3, First: west[0], Network: link.To(east...), KafkaDefaults: true,
		Properties: map[string]string{
			"min.insync.replicas":                   "2",
			"offsets.topic.num.partitions":          "2",
			"transaction.state.log.num.partitions":  "2",
			"replication.quota.window.size.seconds": "3600", // see ExhaustQuota
		},
	}
	l := &electingLedger{ledger: &ledger{started: time.Now(), python: installPython(t)}}
	l.applications = applications{{client: "java", role: plain, name: "java-plain"}}
	for _, client := range []string{"java", "librdkafka"} {
		l.applications = append(l.applications, newApplication(client, steady, 0),
			newApplication(client, every10ms, 0), newApplication(client, every100ms, 1))
	}
	l.applications = append(l.applications,
		newApplication("java", reader, 0), newApplication(untunedLibrdkafka, reader, 1))

	l.Fixture = framework.StartMinimal(t, spec)
	l.Connection = []string{"--bootstrap-server", l.Cluster.Node(west[0]).Addr()}
	l.Set("observer.broker.ids", "3")
	for _, topic := range internalTopics {
		l.CreatePartitions(topic, [][]int32{{1, 2, 3}, {2, 1, 3}}, "cleanup.policy=compact")
	}
	for _, topic := range userTopics {
		l.Create(topic, []int32{1, 2, 3})
	}
	l.ExhaustQuota(west[0])

	l.File("history", "")
	l.startJava(l.withClient("java").withoutRole(reader))
	l.startPython(l.withClient("librdkafka"))
	l.startConsumers()
	l.awaitWorking(l.withoutRole(every10ms, every100ms))
	return l
}

func (l *electingLedger) startConsumers() {
	killJava := l.startJava(l.withClient("java").withRole(reader))
	python := l.startPython(l.withClient(untunedLibrdkafka))
	l.killConsumers = func() {
		killJava()
		python.Kill()
		l.killConsumers = nil
	}
}

// survive takes the cluster from an outage back to its original settings, and judges the applications' history.
func (l *electingLedger) survive(o outage) {
	name := fmt.Sprintf("%+v", o)
	e := evidence{began: time.Now()}
	l.step(name)
	stopFast := l.startFastProducers()
	l.fallBehind(o.lag)
	if o.isSilent {
		l.cutSilently()
	} else {
		l.Kill(lo.Intersect(east, l.Cluster.LiveBrokers())...)
	}
	if o.killsConsumers {
		l.killConsumers()
	}
	l.Await("there are no leaders", func(t *assert.CollectT) {
		for _, topic := range allTopics {
			require.EqualValues(t, -1, l.leader(t, topic, 0), topic)
		}
	})
	l.resumeReplication()
	e.survived = l.westLogs(l)

	e.failover = time.Now()
	l.electAll()
	l.step("east returns")
	if o.isSilent {
		l.Kill(east...)
	}
	require.NoError(l, link.Of(l.Cluster).SetCut(link.CutNothing))
	if l.killConsumers == nil {
		l.startConsumers()
	}
	l.Restart(east...)
	l.awaitWorking(l.applications)
	stopFast()
	l.restore()

	e.ended = time.Now()
	l.awaitWorking(l.withoutRole(every10ms, every100ms))
	l.Await("the transactions have ended", func(t *assert.CollectT) {
		e.history, e.final = l.history(t), l.logsOf(t, east)
		require.Empty(t, e.openTransfers())
	})
	l.judgeElection(o, e)
}

func (l *electingLedger) fallBehind(lag lag) {
	switch lag {
	case someTopics:
		l.stopReplication()
		l.Await("the groups have committed lost records", func(t *assert.CollectT) { l.requireLostCommits(t, l.westLogs(t)) })
	case everyTopic:
		require.NoError(l, link.Of(l.Cluster).SetCut(link.ResetFetchers))
		l.startFastProducers()
	case noLag:
		// Broker 1 then rejects all writes, wherever a transaction has got to, and the observer catches up.
		l.Kill(2)
		for _, topic := range allTopics {
			l.AwaitISR(topic, 1)
		}
		l.Await("the observer has everything", func(t *assert.CollectT) {
			require.Equal(t, l.logsOf(t, []int32{1}), l.westLogs(t))
		})
	}
}

// electAll repeats the command until it succeeds. Like an operator, it stops the consumers if it is told to.
func (l *electingLedger) electAll() {
	for range 3 {
		began := time.Now()
		result := l.TryCommand("elect", "--fenced", "--yes", "-o", "json")
		l.Logf("$ observerctl elect (%.1f s)\n%s", time.Since(began).Seconds(), result.Stderr)
		if result.Code == exit.Done {
			return
		}

		var outcome struct{ RunningGroups, DoubtfulTransactions []any }
		require.NoError(l, json.Unmarshal([]byte(result.Stdout), &outcome))
		require.NotEmpty(l, slices.Concat(outcome.RunningGroups, outcome.DoubtfulTransactions), "elect has failed")
		if len(outcome.RunningGroups) > 0 {
			require.NotNil(l, l.killConsumers, "the members of killed consumers have not expired")
			l.killConsumers()
		}
	}
	l.Fatal("elect keeps failing")
}

func (l *electingLedger) restore() {
	for _, topic := range allTopics {
		l.AwaitISR(topic, 1, 2, 3)
	}
	l.Command(exit.Done, "elect", "--restore", "--yes")
	for _, topic := range allTopics {
		l.AwaitISR(topic, east...)
	}
}

// judgeElection allows records to be read twice. It allows incomplete transfers only if the observer lacked a part.
func (l *electingLedger) judgeElection(o outage, e evidence) {
	require.NotEmpty(l, e.newRecords(orders))
	complete := e.final.parts(visible)
	for _, a := range l.applications {
		v := e.judge(a)
		forbidden := []string{published, skipped, tornByFailover}
		counts := map[string]int{}
		for _, ev := range e.history[a.name] {
			if ev.kind == failed || !ev.at.After(e.began) {
				continue
			}
			counts[ev.kind]++
			if o.lag == noLag && ev.kind == committed && e.covers(ev.value) && complete[ev.value] < 2 {
				v.add(tornByFailover, ev.value)
			}
		}
		if o.lag == noLag {
			forbidden = append(forbidden, halfTransfer, falseCommit)
		}
		for _, kind := range forbidden {
			assert.Empty(l, v[kind], "%s: %s", a.name, kind)
		}
		l.Logf("%s: %v; recreated %d times", a.name, counts, l.logFailures(e, a))
	}
}
