package framework

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"observer-patch/test/framework/localtest"

	"golang.org/x/sys/unix"
)

// IsolateCPU pins the given nodes to one of this process's CPUs, and all other nodes to the remaining CPUs. A node
// stays pinned until it restarts. IsolateCPU fails if there is only one CPU, or if a node is not running.
func IsolateCPU(c *localtest.Cluster, ids ...int32) error {
	var own, rest unix.CPUSet
	if err := unix.SchedGetaffinity(0, &rest); err != nil {
		return fmt.Errorf("read the CPU affinity: %w", err)
	}
	if rest.Count() < 2 {
		return fmt.Errorf("cannot isolate nodes %v with one CPU; use a machine with at least two", ids)
	}
	cpu := 0
	for !rest.IsSet(cpu) {
		cpu++
	}
	own.Set(cpu)
	rest.Clear(cpu)
	for _, n := range c.Nodes {
		cpus := &rest
		if slices.Contains(ids, n.ID) {
			cpus = &own
		}
		if err := pinThreads(n.PID(), cpus); err != nil {
			return fmt.Errorf("pin node %d: %w", n.ID, err)
		}
	}
	return nil
}

func pinThreads(pid int, cpus *unix.CPUSet) error {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		tid, _ := strconv.Atoi(thread.Name()) // always numeric, see proc(5)
		if err := unix.SchedSetaffinity(tid, cpus); err != nil && !errors.Is(err, unix.ESRCH) {
			return err
		}
	}
	return err
}
