package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
)

// recheckDelay separates the two checks that precede a demotion.
const recheckDelay = 5 * time.Second

// errObsolete reports that the second check of an action disagrees with the first.
var errObsolete = errors.New("the cluster has changed since the scan")

// act performs the next promotion or demotion. If the watcher is read-only or the action is blocked, act only writes a
// log entry. It reports whether the [Journal] could be reconciled with the cluster, and whether a broker was promoted.
func (w *Watcher) act(ctx context.Context, s *kafka.Snapshot) (reconciled, promoted bool) {
	const subject = "action"
	w.collectDistribution()
	err := operate.CheckPatchToPromote(s)
	if err == nil {
		err = w.reconcile(s)
	}
	if err != nil {
		w.logChange(subject, slog.LevelWarn, "blocked", "reason", err.Error())
		return false, false
	}

	w.distribution.noteNodes(s)
	w.joins = w.joins.update(w.journal.state.assumeDistributed(s), time.Now())
	a, err := decide(w.policy(s))
	if a == nil && w.acts() {
		err = cmp.Or(w.redistribute(ctx, s), err)
	}

	switch {
	case err != nil:
		w.logChange(subject, slog.LevelWarn, "blocked", "reason", err.Error())
	case a == nil:
		delete(w.logged, subject)
	case !w.acts():
		w.logChange(subject, slog.LevelWarn, "would-"+string(a.Verb), a.attrs()...)
	default:
		err := w.execute(ctx, s, *a)
		if errors.Is(err, errObsolete) || ctx.Err() != nil {
			break
		}
		w.Metrics.recordAction(a.Verb, err)
		if err != nil {
			w.logChange(subject, slog.LevelError, "blocked", "reason", fmt.Sprintf("%s: %s", a.Verb, err))
		}
		promoted = err == nil && a.Verb == promote
	}
	return true, promoted
}

func (w *Watcher) acts() bool { return w.options.Promote && w.journal.writable() }

func (w *Watcher) policy(s *kafka.Snapshot) policy {
	return policy{
		s:             w.journal.state.assumeDistributed(s),
		state:         w.journal.state,
		cooldownStart: time.Now().Add(-w.options.Cooldown),
		joins:         w.joins,
	}
}

// reconcile updates the journal with the outcome of an interrupted action, and with any changes that operators have
// made to the observer lists.
func (w *Watcher) reconcile(s *kafka.Snapshot) error {
	next, events, err := w.journal.state.reconcile(s, &w.distribution, time.Now())
	if err != nil || reflect.DeepEqual(next, w.journal.state) {
		return err
	}
	return w.commit(next, events...)
}

func (w *Watcher) commit(next state, events ...event) error {
	if err := w.journal.commit(next, events); err != nil {
		return err
	}
	for _, e := range events {
		w.log.Warn(e.name, e.attrs()...)
	}
	return nil
}

// runUnattended runs a plan without an operator, and therefore declines every risk.
func runUnattended(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, plan *operate.Plan) error {
	runner := operate.Runner{Confirm: operate.DeclineRisks}
	_, err := runner.Run(ctx, client, s, plan)
	return err
}

func (w *Watcher) execute(ctx context.Context, s *kafka.Snapshot, a action) error {
	if a.Verb == demote {
		if err := wait(ctx, recheckDelay); err != nil {
			return err
		}
	}

	limited, cancel := context.WithTimeout(ctx, w.options.Timeout)
	defer cancel()
	if !a.Updates.IsOnlyFile() {
		plan := &operate.Plan{Needs: kafka.OnCluster(kafka.OpAlterConfigs)}
		plan.Add(string(a.Verb), func(ctx context.Context) error { return w.submit(ctx, s, a) })
		return runUnattended(limited, w.client, s, plan)
	}

	if w.options.Distribute == nil {
		return errNoDistributor
	}
	if err := safety.Recheck(limited, w.client, safety.Plan{Config: a.Updates}, nil, w.stillDecides(a)); err != nil {
		return err
	}
	if err := w.commit(w.journal.state.store(a, time.Now()), event{name: string(a.Verb), action: a}); err != nil {
		return err
	}
	w.startDistribution(ctx)
	return nil
}

// stillDecides returns the check that a second snapshot leads to the same action.
func (w *Watcher) stillDecides(a action) safety.Precondition {
	return func(second *kafka.Snapshot) error {
		_, adopted := w.journal.state.File.reconcile(second, time.Now())
		again, _ := decide(w.policy(second))
		if adopted || again == nil || !reflect.DeepEqual(again.Updates, a.Updates) {
			return errObsolete
		}
		return nil
	}
}

// submit checks against a second snapshot that a change of the cluster's settings is still needed and loses no records.
// It then writes the action to the journal, and sends it to the cluster.
func (w *Watcher) submit(ctx context.Context, s *kafka.Snapshot, a action) error {
	err := safety.ApplyIf(ctx, w.client, safety.Plan{Config: a.Updates}, nil, func(second *kafka.Snapshot) error {
		if err := w.stillDecides(a)(second); err != nil {
			return err
		}
		if err := w.checkSettings(ctx, s); err != nil {
			return err
		}
		return w.commit(w.journal.state.begin(a, time.Now()), event{name: string(a.Verb), action: a})
	})

	next := w.journal.state
	if isRejection(err) && next.Pending != nil {
		next.Pending = nil
		a.Reason = err.Error()
		return errors.Join(err, w.commit(next, event{name: eventFailed, action: a}))
	}
	if err != nil {
		return err // if the request was sent, its outcome is unknown until a later scan reconciles it
	}

	after, err := w.inspect(ctx)
	if err != nil {
		return err
	}
	return w.reconcile(after)
}

// checkSettings returns errObsolete if the observer settings have changed since s. Kafka has no compare-and-set, and
// the preceding safety check can take seconds, so this check runs immediately before the write.
func (w *Watcher) checkSettings(ctx context.Context, s *kafka.Snapshot) error {
	latest, err := w.client.Snapshot(ctx)
	if err != nil {
		return err
	}
	if latest.Observers.Unknown || !kafka.SameSettings(latest.Observers.Configs, s.Observers.Configs) {
		return errObsolete
	}
	return nil
}

// isRejection reports whether err proves that a request had no effect. A broker returns UNKNOWN_SERVER_ERROR for any
// unexpected failure, even after it has forwarded the request.
func isRejection(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && !code.Retriable && !errors.Is(err, kerr.UnknownServerError)
}
