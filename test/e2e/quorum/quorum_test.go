// Package quorum tests 'observerctl quorum recover' on real clusters. The tests lose the site east, which has most of
// the KRaft controllers, rebuild the quorum in west, and follow the steps that the command prints.
package quorum

import (
	"fmt"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/test/framework/tier"
)

// TestQuorumRecovery loses the site that has two of three controllers and the whole ISR, and restores writes on the
// observer. 'make bench' quotes the time.
func TestQuorumRecovery(t *testing.T) {
	tier.CI(t)
	s := start(t, layout{controllers: 3, survivors: 1, snapshots: true})
	s.loseEast()

	began := time.Now()
	outcome, _ := s.commandWithCopies("--fenced", "--yes")
	recovered := time.Since(began)
	s.startRecovered()
	started := time.Since(began)
	s.failOver(outcome)
	s.write(1)
	t.Logf("first acknowledgment after %.1f s (command done after %.1f s, controller up after %.1f s)",
		time.Since(began).Seconds(), recovered.Seconds(), started.Seconds())

	s.RequireSequence(topic, s.written)
}

// TestOldSiteReturnsWithItsQuorum recovers in west while east, which is cut off, keeps its quorum, changes the
// leader and acknowledges writes. In the end, consumers must read from east what either site has acknowledged.
func TestOldSiteReturnsWithItsQuorum(t *testing.T) {
	tier.Shard(t, "fencing")
	s := start(t, layout{dynamic: true, controllers: 3, survivors: 1, keepsRunning: true})
	s.loseEast()
	// Status must recommend a recovery although east's brokers are still in the metadata and never respond.
	status := s.TryCommand("status", "-o", "json")
	assert.Contains(t, status.Stdout, strconv.Quote(string(advice.RecoverQuorum)), status.Output())
	outcome := s.recoverAndCompare()
	s.startRecovered()
	s.failOver(outcome)
	s.write(80)

	s.returnEast()
	require.NotEqual(t, exit.Done, s.TryCommand("status").Code, "status must fail until east's records are salvaged")
	dir := filepath.Join(s.Cluster.Dir, "export")
	s.Command(exit.Done, "salvage", "--yes", "--export-dir", dir)
	s.CopyBack(dir, topic)
	s.Command(exit.Done, "switchover", "--to", "east", "--all", "--yes")
	s.MoveLeader(topic, s.diverged, 1, s.west)

	var want []string
	for i := range s.written {
		want = append(want, fmt.Sprint(i))
	}
	want = append(want, eastKeys()...)
	require.Equal(t, want, s.readKeys(len(want)))
	s.AwaitSameLogs()
}

// TestQuorumVariants loses the quorum and a site, recovers, brings the site back, and restores redundancy. No topic
// or record may be lost, and the new quorum must tolerate the failure of the recovered controller.
func TestQuorumVariants(t *testing.T) {
	tier.Shard(t, "fencing")
	tests := []struct {
		name string
		layout
	}{
		{
			name:   "3.7.1 static, the old site keeps running",
			layout: layout{version: "3.7.1", controllers: 3, survivors: 1, snapshots: true, keepsRunning: true},
		},
		{
			name:   "3.9.2 static with SASL and TLS, the survivor is stale",
			layout: layout{version: "3.9.2", controllers: 3, survivors: 1, stale: true, secure: true},
		},
		{
			name:   "3.9.2 dynamic, none survives",
			layout: layout{version: "3.9.2", dynamic: true, controllers: 3},
		},
		{
			name:   "4.3.1 static and combined",
			layout: layout{version: "4.3.1", combined: true, controllers: 3, survivors: 1},
		},
		{
			name:   "4.3.1 dynamic and combined, 2 of 5 survive, recovered twice",
			layout: layout{version: "4.3.1", dynamic: true, combined: true, controllers: 5, survivors: 2, twice: true},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := start(t, test.layout)
			s.loseEast()
			outcome := s.recoverAndCompare()
			s.startRecovered()
			s.electWest()
			s.write(80)
			if test.twice {
				s.Kill(s.recovered)
				first := outcome.Result.Start
				outcome = s.recoverAndCompare()
				require.Greater(t, outcome.Result.Start.Epoch, first.Epoch)
				s.startRecovered()
				s.write(10)
			}

			s.returnEast()
			s.AwaitISR(topic, s.replicas...)
			// Consumers read from the leader, so the broker with the diverged log must lead.
			s.MoveLeader(topic, s.diverged, s.west)
			s.RequireSequence(topic, s.written)
			s.AwaitSameLogs()
			s.requireNewProducerIDs(outcome)
			s.requireRedundancy()
		})
	}
}
