package watch

import (
	"context"
	"log/slog"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
)

// needs returns the permissions for the changes that these options enable.
func (o Options) needs() []kafka.Permission {
	var needs []kafka.Permission
	if o.Promote || o.Protect {
		needs = kafka.OnCluster(kafka.OpAlterConfigs)
	}
	if o.Protect {
		needs = append(needs, kafka.OnCluster(kafka.OpAlter)...)
	}
	if o.Protect && o.Throttle > 0 {
		needs = append(needs, kafka.OnTopics([]string{kafka.Wildcard}, kafka.OpAlterConfigs)...)
	}
	return needs
}

// startPermissionCheck finds out before an outage whether the watcher could act. It does so in the background, because
// an outage may just have begun, and the next scan must not wait for a silent broker.
func (w *Watcher) startPermissionCheck(ctx context.Context) {
	client, needs := w.client, w.options.needs()
	if len(needs) == 0 || client == nil || !w.checking.CompareAndSwap(false, true) {
		return
	}

	w.background.Go(func() {
		defer w.checking.Store(false)
		ctx, cancel := context.WithTimeout(ctx, w.options.Timeout)
		defer cancel()
		missing, err := client.MissingPermissions(ctx, needs)
		if err != nil {
			return // the next scan reports a broker that does not answer
		}

		w.Metrics.recordPermissions(len(missing))
		if refusal := client.RefuseWithout(missing); refusal != nil {
			w.permissionLog.logChange("permissions", slog.LevelError, "not-authorized",
				"missing", missing, "advice", advice.Suggested(refusal))
		} else {
			clear(w.permissionLog.logged)
		}
	})
}
