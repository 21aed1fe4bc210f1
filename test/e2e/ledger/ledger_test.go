// Package ledger tests what a failover guarantees to applications that keep running. Transactional producers write
// transfers, each of which is a debit and a credit in two topics, and consumer groups read them. The site east fails
// three times and loses records. The test judges the result from the clients' history and the brokers' logs.
package ledger

import (
	"flag"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/tier"
)

var stall = flag.Duration("stall", 0, "suspend failover for this long after its elections, which extends the hold")

// incident is one loss of east.
type incident struct {
	name  string
	fault func()
	// failOver is [ledger.failOver] or [ledger.failOverTwice].
	failOver func(elected func()) (named []string)
	// busy are the consumers that process one batch from before the fault until the failover has ended.
	busy applications
}

func TestLedger(t *testing.T) {
	tier.Shard(t, "ledger")
	t.Run("KRaft", func(t *testing.T) { run(t, versions.KRaft) })
	t.Run("ZooKeeper", func(t *testing.T) { run(t, versions.ZK) })
}

func run(t *testing.T, mode versions.Mode) {
	l := startCluster(t, mode)
	l.startApplications()
	l.awaitWorking(l.withoutRole(every10ms, every100ms))

	l.survive(incident{name: "crash", fault: func() { l.Kill(east...) }, failOver: l.failOver, busy: l.withRole(busy)})
	l.pinCoordinators()
	l.survive(incident{name: "cut link", fault: l.cutLink, failOver: l.failOver})
	l.pinCoordinators()
	l.survive(incident{name: "silent cut", fault: l.cutSilently, failOver: l.failOverTwice, busy: l.withRole(busy)})
}

// survive takes the cluster from a fault to the failback, and judges what the applications have experienced.
func (l *ledger) survive(i incident) {
	name := i.name
	e := evidence{began: time.Now()}
	l.step(name + ": west falls behind")
	l.requireCoordinators()
	stopFast := l.startFastProducers()
	l.stopReplication()
	l.Await("the groups have committed lost records", func(t *assert.CollectT) { l.requireLostCommits(t, l.westLogs(t)) })
	l.closeGates(l.withRole(slow))
	l.Await("the debits have reached west", func(t *assert.CollectT) { l.requireHalfTransfers(t, l.westLogs(t)) })

	l.step(name + ": east fails")
	l.closeGates(i.busy)
	i.fault()
	l.doomed.Kill()
	// These producers now retry their commits until their coordinator is back.
	l.openGates(l.withRole(slow).withCoordinator(lost))
	l.awaitOutage()
	l.doomed = l.startPython(l.withRole(replaced))
	l.resumeReplication()
	e.survived = l.westLogs(l)
	l.requireLostCommits(l, e.survived)
	l.requireHalfTransfers(l, e.survived)

	l.step(name + ": failover")
	e.failover = time.Now()
	// These producers could have committed during the outage, which no failover can prevent.
	e.named = i.failOver(func() {
		l.openGates(l.withRole(slow).withCoordinator(surviving))
		l.writeTo(west[0], quietTopics...)
	})
	l.openGates(i.busy)
	l.step(name + ": the applications resume")
	l.awaitWorking(l.withoutRole(busy))
	stopFast()

	l.step(name + ": east returns")
	require.NoError(l, link.Of(l.Cluster).SetCut(link.CutNothing))
	if !l.Cluster.Node(east[0]).Running() {
		l.Restart(east...)
	}
	e.salvage = time.Now()
	l.Command(exit.Done, "salvage", "--yes", "--export-dir", l.TempDir())
	e.salvaged = time.Now()
	l.awaitWorking(l.withoutRole(every10ms, every100ms))

	l.step(name + ": failback")
	e.failback = time.Now()
	l.failBack()
	e.ended = time.Now()
	l.awaitWorking(l.withoutRole(every10ms, every100ms))
	l.Await("the transactions have ended", func(t *assert.CollectT) {
		e.history = l.history(t)
		e.final = l.logsOf(t, east)
		require.Empty(t, e.openTransfers())
	})

	l.step(name + ": verdict")
	l.report(name, e)
}

// step logs the time in the same unit as the history.
func (l *ledger) step(what string) {
	l.Helper()
	l.Logf("%s (after %.0f s, at %d)", what, time.Since(l.started).Seconds(), time.Now().UnixMilli())
}
