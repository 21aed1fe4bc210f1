package elect

import (
	"cmp"
	"context"
	"errors"
	"maps"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
)

// A journal writes the note and the elected ends. Each write replaces both, so it refuses if another run has changed
// them. Kafka has no conditional write, which leaves a window of one request.
type journal struct {
	// expected holds the cluster defaults that this run has last read or written.
	expected map[string]string
}

func newJournal(s *kafka.Snapshot) *journal { return &journal{expected: journalConfigs(s.Observers)} }

func journalConfigs(o kafka.Observers) map[string]string {
	return lo.Assign(o.NoteConfigs(operate.ElectionNote), o.NoteConfigs(kafka.ElectedNote))
}

func (j *journal) checkUnchanged(now *kafka.Snapshot) error {
	if maps.Equal(j.expected, journalConfigs(now.Observers)) {
		return nil
	}
	return errkind.Refused.Errorf("another run of elect has changed the record of the election since this plan was " +
		"made; wait until it has finished, and run the command again")
}

// updates returns the updates that store the note and the ends, or delete them if they are nil.
func (j *journal) updates(s *kafka.Snapshot, note *operate.Election, ends electedEnds) (kafka.ConfigUpdates, error) {
	entries := ends.list()
	updates, err := encode(s, note, entries)
	if _, isTooLarge := errors.AsType[*kafka.CapacityError](err); isTooLarge && note != nil {
		updates, err = encode(s, note.Pack(s, entries), entries)
	}
	if err != nil {
		return nil, errkind.Refused.Errorf("cannot record the election: %w; elect only the most important topics, and "+
			"the others after --restore", err)
	}
	return updates, nil
}

func encode(s *kafka.Snapshot, note *operate.Election, entries []kafka.ElectedEnd) (kafka.ConfigUpdates, error) {
	var content any
	if note != nil {
		content = note
	}
	ofNote, err := s.Observers.NoteUpdates(operate.ElectionNote, content)
	updates := s.Observers.ElectedUpdates(entries)
	maps.Copy(updates, ofNote)
	return updates, cmp.Or(err, s.Observers.CheckCapacity(updates))
}

// await waits until the brokers report the updates, which this run has just written.
func (j *journal) await(
	ctx context.Context, client *kafka.Client, before *kafka.Snapshot, updates kafka.ConfigUpdates,
) error {
	j.expected = journalConfigs(before.Observers.With(updates))
	_, err := safety.AwaitConfig(ctx, client, updates)
	return err
}

// store replaces the note and the ends.
func (j *journal) store(ctx context.Context, client *kafka.Client, note *operate.Election, ends electedEnds) error {
	s, err := client.Snapshot(ctx)
	if err != nil {
		return err
	}
	updates, err := j.updates(s, note, ends)
	if err = cmp.Or(j.checkUnchanged(s), err); err != nil {
		return err
	}
	if err := client.UpdateObservers(ctx, updates); err != nil {
		return err
	}
	return j.await(ctx, client, s, updates)
}
