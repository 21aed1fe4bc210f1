package watch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
)

// recheckDelay separates the two checks that precede a demotion.
const recheckDelay = 5 * time.Second

// errObsolete reports that the second check of an action disagrees with the first.
var errObsolete = errors.New("the cluster has changed since the scan")

// actionSubject is the subject of the log entries about promotions and demotions; see [changeLog].
const actionSubject = "action"

// act performs the next promotion or demotion. If the watcher is read-only or the action is blocked, act only writes a
// log entry.
func (w *Watcher) act(ctx context.Context, s *kafka.Snapshot) {
	a, err := decide(w.situation(s))
	switch {
	case err != nil:
		w.logChange(actionSubject, slog.LevelWarn, "blocked", "reason", err.Error())
	case a == nil:
		delete(w.logged, actionSubject)
	case !w.options.Promote || !w.journal.writable():
		w.logChange(actionSubject, slog.LevelWarn, "would-"+string(a.Verb), a.attrs()...)
	default:
		err := w.execute(ctx, s, *a)
		if errors.Is(err, errObsolete) || ctx.Err() != nil {
			break
		}
		w.Metrics.recordAction(a.Verb, err)
		if err != nil {
			w.logChange(actionSubject, slog.LevelError, "blocked", "reason", fmt.Sprintf("%s: %s", a.Verb, err))
		}
	}
}

func (w *Watcher) situation(s *kafka.Snapshot) situation {
	return situation{s: s, state: w.journal.state, cooldownStart: time.Now().Add(-w.options.Cooldown)}
}

// record updates the journal with the outcome of earlier actions, and with any changes that operators have made to the
// promotion policies. It fails if the observers are unknown.
func (w *Watcher) record(s *kafka.Snapshot) error {
	if err := operate.CheckPatchToPromote(s); err != nil {
		return err
	}
	next, events, err := w.journal.state.reconcile(s, time.Now())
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

// runUnattended runs a plan without an operator, and therefore declines every risk. Hidden topics are none, because
// they do not keep the watcher from promoting, and its other actions check for them.
func runUnattended(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, plan *operate.Plan) error {
	visible := *s
	visible.Visibility = kafka.Visibility{}
	runner := operate.Runner{Confirm: operate.DeclineRisks}
	_, err := runner.Run(ctx, client, &visible, plan)
	return err
}

func (w *Watcher) execute(ctx context.Context, s *kafka.Snapshot, a action) error {
	if a.Verb == demote {
		if !kafka.Pause(ctx, recheckDelay) {
			return ctx.Err()
		}
	}

	ctx, cancel := context.WithTimeout(ctx, w.options.Timeout)
	defer cancel()
	plan := &operate.Plan{Needs: kafka.OnCluster(kafka.OpAlterConfigs)}
	plan.Add(string(a.Verb), func(ctx context.Context) error { return w.submit(ctx, s, a) })
	return runUnattended(ctx, w.client, s, plan)
}

// submit checks against a second snapshot that the action is still needed. It then writes the action to the journal,
// and sends it to the cluster.
func (w *Watcher) submit(ctx context.Context, s *kafka.Snapshot, a action) error {
	updates := a.Policies.updates()
	if a.Verb == promote {
		operate.NotePromotion(s, updates, lo.Keys(a.Policies))
	} else {
		operate.ForgetUndonePromotions(s, updates)
	}

	err := safety.ApplyIf(ctx, w.client, safety.Plan{Config: updates}, nil, func(second *kafka.Snapshot) error {
		if again, _ := decide(w.situation(second)); again == nil || !maps.Equal(again.Policies, a.Policies) {
			return errObsolete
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
	return w.record(after)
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
	if !slices.Equal(operate.TemporaryPolicies(latest), operate.TemporaryPolicies(s)) {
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
