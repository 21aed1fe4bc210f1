package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/safety"
)

// WaveSize is the maximum number of partitions that move concurrently, in one "wave". It keeps a topic's list of
// throttled replicas below Kafka's limit of 32,767 characters.
const WaveSize = 500

// Mover carries out reassignments.
type Mover struct {
	Client *kafka.Client
	// Store receives the updates of [Mover.Configure]. Nil means the cluster's configuration.
	Store safety.Store
	// Before is the snapshot from which the moves were planned.
	Before *kafka.Snapshot
	// Topics must include the topic of every move. Throttles that earlier runs left on these topics are removed.
	Topics []string
	// Rate is in bytes per second per receiving broker; 0 is unlimited.
	Rate int64
	// Accepted are the losses that the operator has confirmed.
	Accepted []safety.Loss
	Progress func(Progress)
}

// Configure applies the configuration updates that precede the moves, and waits for the brokers to apply them. It
// refuses to overwrite keys that another client has changed since m.Before, unless [layout.Rebase] can merge both
// changes.
func (m *Mover) Configure(ctx context.Context, updates kafka.ConfigUpdates) error {
	if len(updates) == 0 {
		return nil
	}

	updates = maps.Clone(updates)
	unchanged := func(s *kafka.Snapshot) error {
		rebased := layout.Rebase(m.Before, s, updates)
		// Modify updates in place, because ApplyIf submits that map after this check returns.
		maps.Copy(updates, rebased)
		for _, key := range slices.Sorted(maps.Keys(updates)) {
			if !lo.HasKey(rebased, key) && s.Observers.Value(key) != m.Before.Observers.Value(key) {
				return advice.Refusef("another client has changed %s since the plan was made; run the command again", key)
			}
		}
		return checkDemotion(s, updates)
	}

	plan := safety.Plan{Config: updates, Store: m.Store}
	if err := safety.ApplyIf(ctx, m.Client, plan, m.Accepted, unchanged); err != nil {
		return err
	}

	_, err := safety.AwaitConfig(ctx, m.Client, updates)
	return err
}

// Run carries out the moves, and removes their throttle. It returns the number of completed moves, not counting those
// of topics that were deleted in the meantime. If ctx ends first, submitted reassignments continue in Kafka, and a
// later call resumes the rest.
func (m *Mover) Run(ctx context.Context, moves []Move) (moved int, err error) {
	for start := 0; start < len(moves); start += WaveSize {
		end := min(start+WaveSize, len(moves))
		if err := m.Throttle(ctx, moves[start:end]); err != nil {
			return 0, err
		}
		if err := m.runWave(ctx, moves[start:end], moves, len(moves)-end); err != nil {
			return 0, err
		}
	}

	moved = lo.CountBy(moves, func(move Move) bool { return slices.Contains(m.Topics, move.Topic) })
	if err := m.verify(ctx, moves); err != nil {
		return moved, err
	}
	return moved, setThrottle(ctx, m.Client, m.Topics, moves, 0)
}

// Throttle limits the replication rate of the moves to m.Rate. [Mover.Run] calls it, and removes the limit afterwards.
func (m *Mover) Throttle(ctx context.Context, moves []Move) error {
	return setThrottle(ctx, m.Client, m.Topics, moves, m.Rate)
}

// runWave polls until the moves of a wave are complete. The last argument is the number of moves in later waves.
func (m *Mover) runWave(ctx context.Context, wave, all []Move, queued int) error {
	pause := safety.PollInterval // start short, because a small replica catches up almost immediately
	meter := &copyMeter{limit: m.Rate}
	for round := 0; len(m.Topics) > 0; round++ {
		start := time.Now()
		progress, err := m.advance(ctx, wave, all, meter)
		// A move can take hours, and must survive the failure of a controller. Most errors after the first round are
		// therefore only shown as progress.
		isFatal := round == 0 || errors.Is(err, ErrOutdated)

		var gone *kafka.NoTopicError
		switch {
		case errors.As(err, &gone):
			m.Topics = lo.Without(m.Topics, gone.Topic)
			continue
		case err == nil && progress.Left == 0:
			return nil
		case ctx.Err() != nil || err != nil && isFatal:
			return cmp.Or(ctx.Err(), err)
		case err != nil:
			progress.Waiting = err.Error()
		}

		progress.Left += queued
		m.Progress(progress)
		if !kafka.Pause(ctx, max(pause, time.Since(start))) {
			return ctx.Err()
		}
		pause = min(2*pause, time.Second)
	}
	return nil
}

// advance submits the next assignment of each partition of the wave that is ready, and measures all moves.
func (m *Mover) advance(ctx context.Context, wave, all []Move, meter *copyMeter) (Progress, error) {
	s, err := m.Client.Inspect(ctx, m.Topics...)
	if err != nil {
		return Progress{Left: len(wave)}, err
	}
	if err := cmp.Or(CheckComplete(s), m.checkStillValid(s, wave)); err != nil {
		return Progress{Left: len(wave)}, err
	}

	next, progress := Next(s, wave)
	if len(next) > 0 {
		if err := safety.Apply(ctx, m.Client, safety.Plan{Assignments: next}, m.Accepted); err != nil {
			return progress, err
		}
	}

	if sizes, known := measureCopies(s, m.Client.Disks(ctx, s), all); known {
		meter.update(&progress, time.Now(), sizes)
	}
	return progress, nil
}

// ErrOutdated is wrapped by the errors about changes that another client has made.
var ErrOutdated = errors.New("since the plan was made")

// checkStillValid fails if a move would delete a replica that another client has added, or is blocked by one that has
// stopped fetching to keep lost records. Waiting would not change either.
func (m *Mover) checkStillValid(s *kafka.Snapshot, moves []Move) error {
	for _, move := range moves {
		p, exists := health.Find(s, move.PartitionID)
		if !exists || slices.Equal(p.Replicas, move.To) {
			continue
		}
		known := slices.Concat(m.Before.Partition(move.Topic, move.Partition).Replicas, move.To)
		for _, broker := range p.Replicas {
			if !slices.Contains(known, broker) {
				return fmt.Errorf("%s was reassigned by another client %w", move, ErrOutdated)
			}
			if _, isStopped := p.Stopped(broker); isStopped && moveBlocker(p, move) != nil {
				return advice.Errorf("broker %d has reported lost records of %s %w; %s shows how to recover them",
					broker, move, ErrOutdated, advice.Step{Kind: advice.Status})
			}
		}
	}
	return nil
}

// Next returns the assignments to submit now, and the progress without byte counts. It skips deleted partitions.
func Next(s *kafka.Snapshot, moves []Move) (next []kafka.Assignment, progress Progress) {
	for _, m := range moves {
		p, exists := health.Find(s, m.PartitionID)
		isFinished := !exists || hasAssignment(p, m.To) && len(lagging(p, m.Copies)) == 0
		if isFinished {
			continue
		}

		progress.Left++
		for _, b := range lo.Intersect(m.Copies, p.Replicas) {
			if r := p.Replica(b); r.Condition == health.Stalled && r.Cause == "" {
				progress.Waiting = fmt.Sprintf("%s: broker %d is not fetching", m, b)
			}
		}

		step := nextAssignment(p, m.To)
		isSubmitted := slices.Equal(p.Target(), step)
		resubmits := isSubmitted && p.AwaitsResubmission()
		if problem := moveBlocker(p, m); problem != nil && !resubmits {
			progress.Waiting = fmt.Sprintf("%s: %s", m, problem)
		} else if !isSubmitted || resubmits {
			next = append(next, kafka.Assignment{PartitionID: m.PartitionID, Replicas: step})
		}
	}
	return next, progress
}

// Cancel carries out the result of [PlanCancel], and removes this tool's throttle. Adding an observer cannot be
// canceled, so a new observer keeps catching up. It stays throttled unless m.Rate is 0.
func (m *Mover) Cancel(ctx context.Context, r Reassignment) error {
	if err := safety.Apply(ctx, m.Client, r.Plan(), m.Accepted); err != nil {
		return err
	}
	if err := m.verify(ctx, r.Moves); err != nil {
		return err
	}

	// setThrottle keeps the throttle of a replica that is still catching up, unless it is given a move for that partition.
	// To remove all of this tool's throttles, pass an empty move for every partition of a throttled topic.
	var unthrottled []Move
	for p := range health.Partitions(m.Before) {
		if m.Rate == 0 && p.Topic.Throttled != "" {
			unthrottled = append(unthrottled, Move{PartitionID: p.PartitionID()})
		}
	}
	return setThrottle(ctx, m.Client, m.Topics, unthrottled, 0)
}

// verify waits until all brokers report the assignments.
func (m *Mover) verify(ctx context.Context, moves []Move) error {
	want := map[kafka.PartitionID][]int32{}
	for _, move := range moves {
		want[move.PartitionID] = move.To
	}
	arrived := func(p health.Partition) bool {
		replicas, moved := want[p.PartitionID()]
		return !moved || slices.Equal(replicas, p.Replicas)
	}
	return AwaitAgreement(ctx, m.Client, m.Topics, arrived)
}
