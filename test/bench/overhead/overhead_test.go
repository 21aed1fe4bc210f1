// Package overhead_test looks for the cause of the latency that a nearby observer adds on one machine.
package overhead_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"gonum.org/v1/gonum/stat"

	"observer-patch/internal/localkafka"
	"observer-patch/test/bench/paired"
	"observer-patch/test/framework"
	"observer-patch/test/framework/report"
	"observer-patch/test/framework/tier"
)

var measure = flag.Bool("measure", false, "measure where the latency of an observer goes")

const (
	leader    = 1
	follower  = 2
	observer  = 3
	roundTrip = 5 * time.Millisecond
	rounds    = 60
	writes    = 50
)

// block is the mean cost of a write in one round, in microseconds.
type block struct {
	latency float64
	// leaderCPU and followerCPU are the time that the threads of these brokers ran.
	leaderCPU, followerCPU float64
}

// TestLatencyOverhead compares acks=all writes to a partition with and without an observer, one write at a time.
//
// If the writes are back to back, the observer's fetch always finds records and never waits at the leader, so the
// observer only competes for the CPU. With a pause before each write, the fetch is always waiting in the leader's
// purgatory, and the thread that appends the record has to complete it.
func TestLatencyOverhead(t *testing.T) {
	tier.Benchmark(t, *measure)
	tier.Requires(t, localkafka.CanLink())
	f := framework.Start(t, localkafka.Spec{Brokers: 3, Controllers: 1, Linked: []int32{observer}})
	f.Set("observer.broker.ids", fmt.Sprint(observer))
	f.Create("without", []int32{leader, follower})
	f.Create("with", []int32{leader, follower, observer})
	f.AwaitISR("with", leader, follower)
	topics := []string{"without", "with"}
	client := f.Client()
	write := func(topic string) time.Duration {
		began := time.Now()
		require.NoError(f, f.Produce(client, topic, "", 1000))
		return time.Since(began)
	}
	for i := range 20_000 { // warms up the JVMs
		write(topics[i%len(topics)])
	}
	require.NoError(f, framework.IsolateCPU(f.Cluster, observer))
	require.NoError(f, f.Cluster.SetLatency(roundTrip/2))

	run := func(topic string, pause time.Duration) block {
		// The observer needs two round trips to finish with the previous topic.
		for began := time.Now(); time.Since(began) < 2*roundTrip; {
			write(topic)
		}
		b := block{leaderCPU: -cpuMicros(f, leader), followerCPU: -cpuMicros(f, follower)}
		for range writes {
			<-time.After(pause) // the pause is the load pattern under study
			b.latency += float64(write(topic).Microseconds()) / writes
		}
		b.leaderCPU = (b.leaderCPU + cpuMicros(f, leader)) / writes
		b.followerCPU = (b.followerCPU + cpuMicros(f, follower)) / writes
		return b
	}
	table := report.NewTable("pause between writes", "µs per write", "without an observer", "with", "difference", "ratio")
	for _, pause := range []time.Duration{0, 2 * roundTrip} {
		blocks := map[string][]block{}
		for range rounds {
			for _, i := range rand.Perm(len(topics)) {
				blocks[topics[i]] = append(blocks[topics[i]], run(topics[i], pause))
			}
		}
		row := func(name string, value func(block, int) float64) {
			without := lo.Map(blocks["without"], value)
			with := lo.Map(blocks["with"], value)
			ratio, err := paired.Compare(with, without)
			require.NoError(f, err)
			before := stat.Mean(without, nil)
			after := stat.Mean(with, nil)
			table.Row(pause, name, int(before), int(after), int(after-before), ratio)
		}
		row("latency", func(b block, _ int) float64 { return b.latency })
		row("CPU of the leader", func(b block, _ int) float64 { return b.leaderCPU })
		row("CPU of the follower", func(b block, _ int) float64 { return b.followerCPU })
	}
	fmt.Print(table)
}

// cpuMicros returns how long the threads of a node have run. Unlike /proc/PID/stat, schedstat counts nanoseconds.
func cpuMicros(f framework.Fixture, id int32) (micros float64) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", f.Cluster.Node(id).PID()))
	require.NoError(f, err)
	require.NotEmpty(f, files)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			continue // the thread has ended
		}
		var nanos float64
		_, err = fmt.Sscan(string(text), &nanos)
		require.NoError(f, err)
		micros += nanos / 1000
	}
	return micros
}
