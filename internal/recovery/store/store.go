// Package store writes the state of a recovery, which package state reads. It also keeps what only the recovery
// commands need: the hold that makes clients wait, the rollback of temporary settings, and the report.
package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/recovery/state"
)

// ErrTakenOver ends a run after another one has begun to work on the recovery.
var ErrTakenOver = errors.New("another run of observerctl has taken over this recovery; let it finish")

// Store saves the state of a recovery as notes, which are documents in the cluster's dynamic configuration. Each run of
// a command has its own Store. Kafka has no conditional updates, so a Store detects a concurrent run by checking
// [state.State.Owner] before each write.
type Store struct {
	// State, Findings and Settled are what the next [Store.Save] writes.
	State    *state.State
	Findings *Findings
	Settled  state.Settled
	// Approvals permit diverged replicas to truncate their logs. Each write replaces all stored approvals with this list,
	// which also removes any approvals that an interrupted run has left.
	Approvals []kafka.TruncationApproval
	// Admission changes the hold, and the rewinds in State.
	Admission *Admission

	hold *hold

	// mu serializes the writes, and guards the remaining fields.
	mu     sync.Mutex
	client *kafka.Client
	topics state.Topics
	// written is the state note that this run wrote last. If the stored note is still the same, this run is still the
	// owner, and need not decode the note, which can be large.
	written map[string]string
	// brokers lists the brokers from which notes can be read.
	brokers   []int32
	zooKeeper bool
	// owner is the run ID that the stored state is expected to have. self is the ID of this run.
	owner, self string
	claimed     bool
	// reportAtOpen is the report's note as it was when the run began.
	reportAtOpen map[string]string
}

// Open loads the recovery, or begins one that is not stored yet. The snapshot must have the brokers' states.
func Open(client *kafka.Client, s *kafka.Snapshot) (*Store, error) {
	topics := state.Topics{}
	open, err := topics.Load(s)
	if err != nil {
		return nil, err
	}

	findings, _ := LoadFindings(s) // a damaged report must not prevent a recovery, and is replaced
	isNew := open == nil
	if isNew {
		open = &state.State{Phase: state.Waiting, Began: time.Now().UTC().Truncate(time.Second)}
	}
	if isNew || !findings.Began.Equal(open.Began) {
		findings = newFindings(open)
	}
	open.Failovers = s.Observers.Failovers()

	settled, err := state.LoadSettled(s)
	if err != nil {
		return nil, err
	}

	lists, expiry := state.HoldInForce(s)
	held := &hold{lists: lists, now: s.BrokerTime, expiry: expiry}
	return &Store{
		hold:      held,
		Admission: &Admission{rewinds: &open.Rewinds, hold: held},
		Findings:  findings,
		State:     open,
		Settled:   settled,
		topics:    topics,
		client:    client,
		brokers:   s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && !b.Unresponsive && !b.Unpatched }),
		zooKeeper: s.Observers.ZooKeeper,
		owner:     open.Owner,
		self:      rand.Text(),

		reportAtOpen: s.Observers.NoteConfigs(reportNote),
	}, nil
}

// AddTopics lets the state refer to the topics of a later snapshot.
func (st *Store) AddTopics(s *kafka.Snapshot) { st.topics.Add(s) }

// HasUnseenTopics reports whether the state refers to topics that are either deleted, or hidden from this principal.
func (st *Store) HasUnseenTopics() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(st.topics)), state.IsUnseen)
}

// Save stores the state, and waits until the brokers report it. It returns [ErrTakenOver] if another run has saved the
// state in the meantime.
//
// It needs ALTER_CONFIGS on the cluster.
func (st *Store) Save(ctx context.Context) error {
	st.State.Owner = st.self
	return st.write(ctx, st.State)
}

// Close is like [Store.Save], but ends the recovery.
func (st *Store) Close(ctx context.Context) error {
	st.Findings = st.Findings.with(st.State)
	return st.write(ctx, nil)
}

func (st *Store) write(ctx context.Context, open *state.State) error {
	st.mu.Lock()
	defer st.mu.Unlock()

	stored, err := st.read(ctx)
	if err != nil {
		return err
	}

	updates, err := st.updates(stored, open)
	if err != nil {
		return err
	}
	if err := stored.CheckCapacity(updates); err != nil {
		return fmt.Errorf("store the state of the recovery: %w; select fewer topics", err)
	}
	if err := st.send(ctx, stored, updates); err != nil {
		return fmt.Errorf("store the state of the recovery: %w", err)
	}

	st.claimed = true
	st.owner = st.self
	if open == nil {
		st.owner = ""
	}
	return st.await(ctx, updates)
}

// send applies the updates, and remembers what is stored afterwards.
func (st *Store) send(ctx context.Context, stored kafka.Observers, updates kafka.ConfigUpdates) error {
	if err := st.client.UpdateObservers(ctx, updates); err != nil {
		return err
	}

	after := stored.With(updates)
	st.written = after.NoteConfigs(kafka.RecoveryNote)
	st.hold.noteWrite(after)
	return nil
}

// updates returns the changes that replace the stored notes and approvals. A nil state ends the recovery.
func (st *Store) updates(stored kafka.Observers, open *state.State) (kafka.ConfigUpdates, error) {
	notes := map[string]any{kafka.RecoveryNote: nil, state.SettledNote: nil, reportNote: st.Findings}
	var failovers kafka.Failovers
	if open != nil {
		notes[kafka.RecoveryNote] = st.topics.Note(open)
		failovers = open.Failovers
	}
	if len(st.Settled) > 0 {
		notes[state.SettledNote] = slices.Sorted(maps.Keys(st.Settled))
	}

	updates := stored.ApprovalUpdates(st.Approvals)
	maps.Copy(updates, stored.FailoverUpdates(failovers))
	maps.Copy(updates, st.hold.updates(stored, true))
	for name, content := range notes {
		chunks, err := stored.NoteUpdates(name, content)
		if err != nil {
			return nil, err
		}
		maps.Copy(updates, chunks)
	}

	if _, recovered := stored.Configs[state.QuorumRecoveredKey]; recovered && open == nil {
		updates[state.QuorumRecoveredKey] = nil
	}
	return updates, nil
}

// read returns the notes from the first broker that answers. It returns [ErrTakenOver] if another run has written them.
func (st *Store) read(ctx context.Context) (stored kafka.Observers, err error) {
	for _, broker := range st.client.ReachedFirst(st.brokers) {
		if stored, err = st.client.ReadObservers(ctx, broker, st.zooKeeper); err == nil {
			break
		}
	}
	if err != nil {
		return stored, fmt.Errorf("read the state of the recovery: %w", err)
	}
	if len(st.written) > 0 && maps.Equal(st.written, stored.NoteConfigs(kafka.RecoveryNote)) {
		return stored, nil
	}

	owner, err := state.Owner(stored)
	if err != nil {
		return stored, fmt.Errorf("read the state of the recovery: %w", err)
	}
	// Also accept this run's own ID. A write of this run may have succeeded although its response was lost, in which case
	// st.owner was not updated.
	if owner != st.owner && owner != st.self {
		return stored, ErrTakenOver
	}

	// Another run may have started and finished while this run waited for the operator's confirmation. Closing a recovery
	// deletes the state and its Owner, so the only sign of that run is a changed report.
	if !st.claimed && owner == "" && !maps.Equal(stored.NoteConfigs(reportNote), st.reportAtOpen) {
		return stored, ErrTakenOver
	}
	return stored, nil
}

// await waits until every responsive broker reports the updates, so that the next command cannot read an older state.
func (st *Store) await(ctx context.Context, updates kafka.ConfigUpdates) error {
	pending := slices.Clone(st.brokers)
	err := safety.Await(ctx, func() (string, error) {
		done := kafka.AskEach(pending, func(broker int32) bool {
			stored, err := st.client.ReadObservers(ctx, broker, st.zooKeeper)
			return err != nil || stored.Reflects(updates)
		})
		pending = slices.DeleteFunc(pending, func(broker int32) bool { return done[broker] })
		if len(pending) > 0 {
			return fmt.Sprintf("broker %d to store the state of the recovery; is another run changing it?", pending[0]), nil
		}
		return "", nil
	})
	return errors.Join(err, ctx.Err())
}

// The state of a recovery is stored in the cluster's dynamic configuration, whose size is limited. A salvage must check
// that its state will fit before it exports the lost records, but the exact size is known only afterwards. The check
// therefore uses these estimates.
const (
	// TailBytes is the stored size for each partition with exported records.
	TailBytes = 60
	// ApprovalBytes is the stored size of one [kafka.TruncationApproval].
	ApprovalBytes = 40
)

// MaxApprovals returns how many truncation approvals may be stored at a time. An approval permits one diverged replica
// to truncate its log.
func (st *Store) MaxApprovals() int {
	if st.zooKeeper {
		return 2000
	}
	return 20_000
}

// Check returns a [kafka.CapacityError] if the cluster cannot hold what a run is about to store. It sends no request.
//
// Check calls the given function on a copy of the state, to apply the run's changes. To the size of the result, it adds
// the given configuration updates, and the given number of bytes as an estimate of further growth.
func (st *Store) Check(s *kafka.Snapshot, record func(*state.State), config kafka.ConfigUpdates, bytes int) error {
	open, err := st.State.Clone()
	if err != nil {
		return err
	}
	open.Failovers = s.Observers.Failovers()
	record(open)

	updates, err := st.updates(s.Observers, open)
	if err != nil {
		return err
	}
	maps.Copy(updates, config)
	updates[kafka.NotePrefix+"estimate"] = new(strings.Repeat("x", bytes))
	return s.Observers.CheckCapacity(updates)
}
