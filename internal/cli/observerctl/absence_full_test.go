package observerctl_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/segment"
	"observer-patch/test/framework/tier"
)

// absence generates random events on orders-0 while the east site, brokers 1 and 2, is offline after a failover. Each
// event can change the leader epoch history in west, from which the point of divergence is later computed.
type absence struct {
	ctltest.Console
	random *rand.Rand
	// writes numbers the values, so that no two records are equal.
	writes int
}

// write uses few keys, so that compaction removes most batches.
func (a *absence) write() {
	for range 1 + a.random.IntN(8) {
		a.writes++
		record := segment.Record{Key: fmt.Sprint(a.random.IntN(3)), Value: fmt.Sprint(a.writes)}
		require.NoError(a.T, a.Produce("orders", 0, record))
	}
}

func (a *absence) leader() int32 { return a.Partition("orders", 0).Leader }

// electCopy gives the leadership to a replica that has copied the leader's log onto a new disk.
func (a *absence) electCopy() {
	leader := a.leader()
	follower := lo.Without([]int32{3, 4}, leader)[0]
	a.Stop(follower)
	a.ReplaceDisk(follower)
	a.Start(follower)
	a.Stop(leader)
	a.Start(leader)
	require.Equal(a.T, follower, a.leader())
}

func (a *absence) step() {
	steps := []func(){
		a.write,
		a.electCopy,
		func() { a.Compact("orders") },
		func() { a.Expire("orders") },
		func() { a.DeleteRecords("orders", a.random.Int64N(a.LogEnd("orders", 0, a.leader())+1)) },
		func() {
			a.write()
			a.Compact("orders")
			a.electCopy()
		},
	}
	steps[a.random.IntN(len(steps))]()
}

func (a *absence) exportedOffsets(dir string) (offsets []int64) {
	for line := range strings.Lines(a.Expect(exit.Done, []string{"salvage", "show", dir}).Stdout) {
		var record struct{ Offset int64 }
		require.NoError(a.T, json.Unmarshal([]byte(line), &record))
		offsets = append(offsets, record.Offset)
	}
	return offsets
}

// play fails over to west while some records exist only in east, applies random events, and restarts east. It then
// requires that salvage exports exactly those records, and that all replicas are equal.
func (a *absence) play() {
	a.SetDefault("observer.racks", "west")
	a.CreateAssigned("orders", []int32{1, 2, 3, 4})
	a.SetTopicConfig("orders", "cleanup.policy", "compact,delete")
	a.write()
	a.Pause(3, 4)
	a.write()
	from, until := a.LogEnd("orders", 0, 3), a.LogEnd("orders", 0, 1)
	a.Kill(1, 2)
	a.Resume(3, 4)
	a.Run(exit.Done, "failover --to west --fenced")

	a.write()
	for range 1 + a.random.IntN(4) {
		a.step()
	}

	a.Start(1, 2)
	dir := filepath.Join(a.T.TempDir(), "export")
	a.Expect(exit.Done, []string{"salvage", "--export-dir", dir})
	require.Equal(a.T, lo.RangeFrom(from, int(until-from)), a.exportedOffsets(dir))

	// The replicas were last compacted at different times. Compact all of them again, so that they can be compared.
	a.Compact("orders")
	for _, broker := range []int32{1, 2, 3, 4} {
		require.Equal(a.T, a.Records("orders", 0, a.leader()), a.Records("orders", 0, broker), "broker %d", broker)
	}
}

func TestLostRecordsAreExportedAfterRandomHistories(t *testing.T) {
	t.Chdir(t.TempDir())
	for seed := range tier.Choose[uint64](20, 60, 1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			ctltest.WithConsole(t, "east east west west", func(c ctltest.Console) {
				history := absence{Console: c, random: rand.New(rand.NewPCG(seed, 0))}
				history.play()
			})
		})
	}
}
