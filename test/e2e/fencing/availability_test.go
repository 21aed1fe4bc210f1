// These tests check that a lease does not stop a healthy leader. The leader's metadata appears stale, because the
// controller is down or its clock is behind, and an observer has been shut down. The leader must keep serving clients.
//
// With a lease (observer.lease.ms), a leader rejects requests if its metadata is stale and an unfenced follower has
// stopped fetching, because it may then be isolated.

package fencing

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

const shortLease = 5 * time.Second

func TestAStoppedObserverEndsNoLease(t *testing.T) {
	tier.Shard(t, "fencing")
	f, probe := startUnderALease(t, nil)
	stopObserver(f)

	// Killing the controller makes the leader's metadata stale, just as slow metadata processing would.
	f.Kill(localkafka.FirstController)
	requireService(f, probe)

	f.Kill(3)
	f.Await("the lease expires after an unfenced observer is killed", func(t *assert.CollectT) {
		require.Equal(t, "observer.lease.ms", f.ObserverState(1)["refused.orders-0"])
	})
}

func TestAControllerWhoseClockIsBehind(t *testing.T) {
	tier.Shard(t, "fencing")
	f, probe := startUnderALease(t, clockBehind(t, shortLease+time.Second))

	f.Subtest("CommandsWarnAboutTheClock", func(f framework.Fixture) {
		const warning = "controller's clock"
		assert.Contains(f, f.Command(exit.Done, "policy"), warning)
		assert.Contains(f, f.TryCommand("status").Output(), warning)

		restart := f.TryCommand("status", "--can-restart", "4")
		assert.Equal(f, exit.Failed, restart.Code)
		assert.Contains(f, restart.Output(), warning)
	})
	f.Subtest("AStoppedObserverEndsNoLease", func(f framework.Fixture) {
		stopObserver(f)
		requireService(f, probe)
	})
}

// A failover compares timestamps from several brokers, whether or not there is a lease.
func TestStatusFindsABrokerWhoseClockIsBehind(t *testing.T) {
	tier.Shard(t, "fencing")
	f := framework.Start(t, localtest.Spec{Brokers: 2, NodeEnv: map[int32][]string{2: clockBehind(t, 2*time.Second)}})

	var report status.Report
	f.CommandJSON(f, &report, "status")

	ids := lo.Map(report.Findings, func(finding status.Finding, _ int) status.ID { return finding.ID })
	assert.Contains(f, ids, status.ID("broker-clocks-differ"))
}

// clockBehind returns the environment of a process whose wall clock is behind.
func clockBehind(t *testing.T, by time.Duration) []string {
	libraries, err := filepath.Glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
	require.NoError(t, err)
	if len(libraries) == 0 {
		tier.Requires(t, errors.New("libfaketime is missing; run 'ci/prerequisites faketime'"))
	}

	return []string{
		"LD_PRELOAD=" + libraries[0],
		fmt.Sprintf("FAKETIME=-%.0f", by.Seconds()),
		// Without the next two variables, a JVM's timed waits hang or spin.
		"FAKETIME_DONT_FAKE_MONOTONIC=1",
		"FAKETIME_FORCE_MONOTONIC_FIX=0",
	}
}

// startUnderALease starts two sites with a lease and the topic orders. It also returns a probe that writes to the
// topic.
func startUnderALease(t *testing.T, controllerEnv []string) (framework.Fixture, *framework.Probe) {
	f := framework.Start(t, localtest.Spec{
		Brokers: 4,
		Racks:   map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"},
		NodeEnv: map[int32][]string{localkafka.FirstController: controllerEnv},
	})
	f.Set("observer.racks", "west")
	f.Create("orders", replicas)
	f.Command(exit.Done, "policy", "--lease", shortLease.String(), "--yes")

	probe := f.ProbeWrites(1, "orders")
	f.AwaitAnswer(probe, time.Time{}, nil)
	return f, probe
}

func stopObserver(f framework.Fixture) {
	f.Helper()
	f.Stop(4)
	f.Await("the leader knows that the observer is fenced", func(t *assert.CollectT) {
		require.Equal(t, []int32{4}, f.Describe(t, 1, "orders").Partitions[0].OfflineReplicas)
	})
}

// requireService requires that the leader serves clients for twice the lease duration, although its metadata is too old
// to renew the lease.
func requireService(f framework.Fixture, probe *framework.Probe) {
	f.Helper()
	f.RequireAcknowledgments(probe, time.Now(), 2*shortLease)
	require.EqualValues(f, -1, f.PreferredReadReplica(1, "orders", 0), "the leader serves a consumer")

	age, err := time.ParseDuration(f.ObserverState(1)["metadata.age.ms"] + "ms")
	require.NoError(f, err)
	require.Greater(f, age, shortLease, "the metadata must be older than the lease")
}
