// Package layout measures how long 'observerctl protect' and 'observerctl drain' take to plan their reassignments, and
// how many replicas they move.
package layout

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cluster/operate"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

var measure = flag.Bool("measure", false, "run the measurement")

const (
	topics     = 1000
	partitions = 100
	// Brokers are assigned to four racks round-robin. The brokers in the last rack are observers.
	brokers = 24
	racks   = 4
)

func rackOf(broker int32) int32    { return (broker - 1) % racks }
func isObserver(broker int32) bool { return rackOf(broker) == racks-1 }

// TestPlanningTime plans for 100,000 partitions that were placed without regard to observers or racks. The simulated
// brokers run in this process, and share the processors with the command.
func TestPlanningTime(t *testing.T) {
	tier.Benchmark(t, *measure)
	spec := fakekafka.Spec{}
	for id := int32(1); id <= brokers; id++ {
		spec.Racks = append(spec.Racks, fmt.Sprint("rack-", rackOf(id)))
	}
	c := fakekafka.New(spec)
	c.SetDefault("observer.racks", spec.Racks[racks-1])
	random := rand.New(rand.NewPCG(4, 9))
	var toConverge, toDrain int
	for topic := range topics {
		var assignments [][]int32
		for len(assignments) < partitions {
			replicas := lo.Map(random.Perm(brokers)[:4], func(i, _ int) int32 { return int32(i + 1) })
			if lo.CountBy(replicas, isObserver) > 2 {
				continue // below min.insync.replicas
			}
			assignments = append(assignments, replicas)
			// The goal is one replica in each rack, so each rack without a replica needs one move.
			toConverge += racks - len(lo.UniqBy(replicas, rackOf))
			if slices.Contains(replicas, 1) {
				toDrain++
			}
		}
		name := fmt.Sprintf("topic-%04d", topic)
		c.CreateAssigned(name, assignments...)
		c.Write(name, 2)
	}
	bootstrap, err := c.Listen(t.Context())
	require.NoError(t, err)

	fmt.Println("| plan for 100,000 partitions on 24 simulated brokers | time | its own CPU | memory | copies | minimum |")
	fmt.Println("| --- | ---:| ---:| ---:| ---:| ---:|")
	plan(t, bootstrap, "protect --all --replicas 3 --count 1", toConverge)
	plan(t, bootstrap, "drain 1", toDrain)
	fmt.Println("The bounds: 5 s, 500 MB, and 5 % more than the minimum.")
}

func plan(t *testing.T, bootstrap, line string, minimum int) {
	args := append(strings.Fields(line), "--dry-run", "-o", "json", "--bootstrap-server", bootstrap)
	cmd := exec.CommandContext(t.Context(), framework.Observerctl(t), args...)
	// The Makefile's settings are meant for Go's tools; users run with the defaults.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GO") })
	var text strings.Builder
	cmd.Stderr = &text
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	began := time.Now()
	require.NoError(t, cmd.Start())
	// The command prints only after planning, and its output exceeds the pipe's buffer. After the first byte, the process
	// therefore still exists, and its peak memory can be read.
	output := bufio.NewReader(stdout)
	_, err = output.Peek(1)
	require.NoError(t, err)
	took := time.Since(began)
	megabytes := peakMemory(t, cmd.Process.Pid)
	var outcome observerctl.Outcome
	require.NoError(t, json.NewDecoder(output).Decode(&outcome))
	require.NoError(t, cmd.Wait(), text.String())

	copies := lo.SumBy(outcome.Moves, func(m operate.Move) int { return len(lo.Without(m.To, m.From...)) })
	state := cmd.ProcessState
	fmt.Printf("| %s | %.1f s | %.1f s | %d MB | %d | %d |\n", line, took.Seconds(),
		(state.UserTime() + state.SystemTime()).Seconds(), megabytes, copies, minimum)
}

// peakMemory returns the peak memory of a process in MB. It reads /proc, because the rusage of a child process would
// include the memory of this process.
func peakMemory(t *testing.T, pid int) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	require.NoError(t, err)
	kibibytes, err := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
	require.NoError(t, err)
	return kibibytes * 1024 / 1e6
}
