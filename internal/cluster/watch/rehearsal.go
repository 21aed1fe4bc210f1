package watch

import (
	"context"
	"log/slog"

	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/failover"
)

// scansPerRehearsal is the number of scan intervals between two rehearsals, which are dry runs of a failover. They are
// rarer than scans, because a rehearsal reads the epoch history of every partition.
const scansPerRehearsal = 12

var (
	failoverReady = gauge("failover_ready", "Whether a failover to the racks of --rehearse would succeed now.")
	failoverCheck = gauge("failover_check_passed", "Whether a check of the rehearsal has passed.", "check")
)

// rehearseRegularly periodically checks whether a failover would succeed, and exports the result as metrics. It runs
// concurrently with the scans and on its own connections, so that it never delays a promotion.
func (w *Watcher) rehearseRegularly(ctx context.Context) {
	log := newChangeLog(w.log)
	for {
		rehearsal, err := w.rehearse(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			rehearsal = &failover.Rehearsal{}
			log.logChange("rehearsal", slog.LevelError, "rehearsal", "ready", false, "error", err.Error())
		case log.changed("rehearsal", rehearsal.Blockers()):
			log.log.Info("rehearsal", "ready", rehearsal.Ready, "findings", rehearsal.Findings)
		}
		w.Metrics.recordRehearsal(rehearsal)

		if wait(ctx, scansPerRehearsal*w.options.Interval) != nil {
			return
		}
	}
}

func (w *Watcher) rehearse(ctx context.Context) (*failover.Rehearsal, error) {
	client, err := w.connect()
	if err != nil {
		return nil, err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(ctx, w.options.Timeout)
	defer cancel()
	s, err := client.Inspect(ctx)
	if err != nil {
		return nil, err
	}
	if err := operate.CheckFullPatch(s); err != nil {
		return nil, err
	}

	return failover.Rehearse(ctx, client, s, failover.RehearsalOptions{
		Racks:           w.options.Rehearse,
		Accept:          w.options.Accept,
		ControllerRacks: w.options.Status.ControllerRacks,
		IgnoreTopics:    w.options.Status.IgnoreTopics,
	})
}

func (m *Metrics) recordRehearsal(r *failover.Rehearsal) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.rehearsal = nil
	m.rehearsal.flag(failoverReady, r.Ready)
	for _, finding := range r.Findings {
		m.rehearsal.flag(failoverCheck, finding.Passed, string(finding.Check))
	}
}
