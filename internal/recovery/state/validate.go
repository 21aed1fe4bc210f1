package state

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// This file validates notes, the state that this tool stores in the cluster's dynamic configuration. Notes are
// untrusted: a principal with only ALTER_CONFIGS on the cluster can write one, and an administrator's command then acts
// on it. Validation therefore accepts only what this program could have written. The effects of a valid note are shown
// in the plan that the operator confirms.

// MaxOffset is the highest valid offset. It is low enough that adding two offsets cannot overflow.
const MaxOffset = math.MaxInt64 / 2

// Validator runs a series of checks, and keeps the error of the first check that fails.
type Validator struct{ Err error }

func (v *Validator) requiref(holds bool, format string, args ...any) {
	if !holds && v.Err == nil {
		v.Err = fmt.Errorf(format, args...)
	}
}

// Validate is called by [kafka.Observers.ReadNote].
func (bound *boundState) Validate() error {
	v := &Validator{}

	// Use State.renamed to visit each topic reference. The copy that it returns is not needed.
	bound.renamed(func(reference string) string {
		_, valid := bound.lookUp(reference)
		v.requiref(valid, "the topic %q has no ID", reference)
		return reference
	})

	phases := []Phase{Electing, Waiting, Salvaging}
	v.requiref(slices.Contains(phases, bound.Phase), "%w: %q is not one of %q", kafka.ErrNewerNote, bound.Phase, phases)
	v.requiref((bound.Phase == Electing) == (bound.Running != nil), "the phase %q contradicts the command", bound.Phase)
	v.command(lo.FromPtr(bound.Running))
	v.Exports(slices.Concat(bound.Exports, bound.Salvaged))
	v.positions(&bound.State)

	v.settings(bound.TemporaryOverrides.Config, kafka.SettingIDs, kafka.SettingRacks, kafka.SettingMaxLag)
	v.settings(bound.MaxLag, kafka.SettingMaxLag)
	// A recovery only ever suspends observer.max.lag.ms, by setting it to -1.
	for _, d := range slices.Concat(bound.MaxLag, bound.TemporaryOverrides.Config) {
		isMaxLag := kafka.SettingOf(d.Key) == kafka.SettingMaxLag
		v.requiref(!isMaxLag || lo.FromPtr(d.Temporary) == "-1", "restoring %q would replace an active lag limit", d.Key)
	}

	for _, d := range bound.TemporaryOverrides.Assignments {
		v.ids(d.Original...)
		keepsReplicas := len(d.Temporary) > 0 && lo.Every(d.Original, d.Temporary)
		v.requiref(keepsReplicas, "a rollback from %v to %v would remove replicas", d.Temporary, d.Original)
		v.requiref(len(lo.Uniq(d.Original)) == len(d.Original), "the assignment %v repeats a broker", d.Original)
	}
	for _, m := range bound.MinISR {
		v.requiref(1 <= m.Lowered && m.Lowered <= m.Original,
			"min.insync.replicas cannot have been lowered from %d to %d", m.Original, m.Lowered)
	}
	return v.Err
}

// Partition checks a partition, and offsets or counts in it.
func (v *Validator) Partition(id kafka.PartitionID, offsets ...int64) {
	v.requiref(kafka.IsTopicName(id.Topic), "%q is not a topic name", id.Topic)
	v.offsets(id.Partition, offsets...)
}

// command checks the stored arguments of an interrupted command. 'status' prints them in a command line that the
// operator may copy and run.
func (v *Validator) command(c Command) {
	v.texts(slices.Concat(c.Racks, c.Selection, c.Warnings.Risks)...)
	for _, name := range c.Selection {
		v.requiref(!strings.HasPrefix(name, "-"), "the selection %q would be taken for a flag", name)
	}
}

// Exports checks the locations of exports.
func (v *Validator) Exports(all Exports) {
	for _, e := range all {
		v.texts(e.Host, e.Dir)
		v.requiref(filepath.IsAbs(e.Dir) && filepath.Clean(e.Dir) == e.Dir, "%q is not a clean, absolute path", e.Dir)
	}
}

func (v *Validator) positions(state *State) {
	v.ids(slices.Concat(state.Brokers, state.WrittenOff, state.Stalled)...)
	for _, r := range slices.Concat(state.Copies.Done, state.Copies.Running, state.Copies.Incomplete) {
		v.ids(r.Partition, r.Broker)
	}
	for _, t := range slices.Concat(state.Transactions.Unmarked, state.Transactions.InDoubt) {
		v.offsets(t.Partition, t.FirstOffset)
	}

	for _, field := range state.partitionOffsets() {
		holdsEpochs := field == &state.Epochs || field == &state.Transactions.Unsearched
		for id, n := range field.All() {
			if holdsEpochs {
				v.requiref(int64(kafka.NoEpoch) <= n && n <= math.MaxInt32, "%d is not a leader epoch", n)
			} else {
				v.offsets(id.Partition, n)
			}
		}
	}
}

// settings checks that the overrides change only allowed settings. The controller validates the syntax of the values.
func (v *Validator) settings(overrides []ConfigOverride, allowed ...kafka.Setting) {
	for _, d := range overrides {
		v.requiref(slices.Contains(allowed, kafka.SettingOf(d.Key)), "no recovery changes the setting %q", d.Key)
		v.texts(strings.Fields(lo.FromPtr(d.Original))...)
	}
}

func (v *Validator) ids(ids ...int32) {
	for _, id := range ids {
		v.requiref(id >= 0, "%d is not the number of a broker or a partition", id)
	}
}

func (v *Validator) offsets(partition int32, offsets ...int64) {
	v.ids(partition)
	for _, offset := range offsets {
		v.requiref(0 <= offset && offset <= MaxOffset, "%d is not an offset or a count", offset)
	}
}

func (v *Validator) texts(texts ...string) {
	for _, text := range texts {
		v.requiref(!strings.ContainsFunc(text, unicode.IsControl), "%q has a control character", text)
	}
}
