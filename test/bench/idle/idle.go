// Package idle delays a measurement until the machine is doing nothing else.
package idle

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"time"

	"github.com/prometheus/procfs"
)

const (
	// maxLoadPerCPU is the highest one-minute load average per CPU at which a machine counts as idle.
	maxLoadPerCPU = 0.5
	// timeout is long enough for the load average to fall after a build or an earlier measurement.
	timeout      = 10 * time.Minute
	pollInterval = 15 * time.Second
)

// Wait returns once the machine is idle. It fails if that takes more than ten minutes, or the load cannot be read.
func Wait(ctx context.Context, log *slog.Logger) error {
	return wait(ctx, log, loadAverage, maxLoadPerCPU*float64(runtime.NumCPU()))
}

func wait(ctx context.Context, log *slog.Logger, readLoad func() (float64, error), limit float64) error {
	deadline := time.Now().Add(timeout)
	for {
		load, err := readLoad()
		if err != nil {
			return fmt.Errorf("read the load average: %w", err)
		}
		if load <= limit {
			return nil
		}
		if !time.Now().Before(deadline) {
			return fmt.Errorf("the load average is still %.1f after %v, and a measurement needs at most %.1f; "+
				"stop the other programs on this machine, and try again", load, timeout, limit)
		}

		log.Warn("waiting for an idle machine", "load", load, "limit", limit)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval):
		}
	}
}

func loadAverage() (float64, error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, err
	}
	load, err := proc.LoadAvg()
	if err != nil {
		return 0, err
	}
	return load.Load1, nil
}
