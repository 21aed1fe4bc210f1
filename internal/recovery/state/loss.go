package state

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// Loss is a range of records that a partition's leader lacks. The records are in a diverged replica, in an export, or
// in a "saved file", to which a broker copied them before truncating its log.
type Loss struct {
	kafka.PartitionID
	kafka.OffsetRange
	// Epoch is a leader epoch of the records.
	Epoch int32 `json:"epoch"`
}

// LossOn returns the records that only a diverged replica has.
func LossOn(id kafka.PartitionID, replica kafka.Log) Loss {
	offsets := kafka.OffsetRange{From: replica.Common.Value, Until: replica.End.Value}
	return Loss{PartitionID: id, OffsetRange: offsets, Epoch: replica.LastEpoch.Value}
}

// Explains reports whether the state has already recorded the event that caused the loss, such as a failover. The loss
// may begin above the recorded truncation offset, because retention may have deleted the first lost records at the old
// site.
func (state *State) Explains(loss Loss) bool {
	truncatedAt, truncated := state.TruncationOffsets.Get(loss.PartitionID)
	return truncated && truncatedAt <= loss.From && !state.truncatedBefore(loss)
}

// truncatedBefore reports whether the lost records were written after the recorded truncation of their partition, and
// so belong to a second loss. It decides by leader epoch. After a quorum recovery it always returns false: the old site
// may have kept its own quorum and increased its epochs, so a higher epoch proves nothing.
func (state *State) truncatedBefore(loss Loss) bool {
	epoch, truncated := state.Epochs.Get(loss.PartitionID)
	return truncated && int64(loss.Epoch) > epoch && !state.QuorumRecovered
}

// Unexported is a loss whose records are still on a broker, in a diverged replica or a saved file.
type Unexported struct {
	Loss
	Broker int32 `json:"broker"`
}

// Diverged returns the lost records of each diverged replica.
func Diverged(s *kafka.Snapshot) (all []Unexported) {
	for p := range health.Partitions(s) {
		for _, log := range p.Logs {
			if log.Diverged {
				all = append(all, Unexported{Loss: LossOn(p.PartitionID(), log), Broker: log.Broker})
			}
		}
	}
	return all
}

// Fingerprint identifies a set of diverged replicas in a few bytes, regardless of their order. It changes if one of
// them has further lost records, or saves its records after all, which allows a truncation. It is empty for none.
func Fingerprint(s *kafka.Snapshot, diverged []Unexported) string {
	if len(diverged) == 0 {
		return ""
	}

	var lines []string
	for _, d := range diverged {
		if p, exists := health.Find(s, d.PartitionID); exists {
			stopped, _ := p.Stopped(d.Broker)
			lines = append(lines, fmt.Sprintln(p.Topic.ID, d.PartitionID, d.Broker, d.Epoch, d.From, d.Until, stopped.Tail))
		}
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "")))
	return base64.RawURLEncoding.EncodeToString(sum[:9])
}

// FindUnexported returns the sorted ranges of lost records in diverged replicas and saved files. It skips files that
// need no export; see [Settled].
func FindUnexported(s *kafka.Snapshot, settled Settled) []Unexported {
	var all []Unexported
	for broker, files := range Unsettled(s, settled) {
		for _, f := range files {
			if t := s.TopicOfFile(f.Topic, f.TopicID); t != nil {
				f.Topic = t.Name
				loss := Loss{PartitionID: f.PartitionID, Epoch: f.Epoch}
				loss.OffsetRange = kafka.OffsetRange{From: f.From, Until: f.Until}
				all = append(all, Unexported{Loss: loss, Broker: broker})
			}
		}
	}

	all = append(all, Diverged(s)...)
	slices.SortFunc(all, func(a, b Unexported) int {
		return cmp.Or(a.Compare(b.PartitionID), cmp.Compare(a.Broker, b.Broker), cmp.Compare(a.From, b.From))
	})
	return lo.Uniq(all)
}

// FirstLostOffsets returns the first offset of the lost records that are currently in diverged replicas and saved
// files, for each partition that has any.
func FirstLostOffsets(s *kafka.Snapshot, settled Settled) (first Offsets) {
	for _, u := range FindUnexported(s, settled) {
		first.Lower(u.PartitionID, u.From)
	}
	return first
}

// UpdateResumeOffsets lowers [State.Resume], the offsets to which consumers must seek back, to [FirstLostOffsets].
func (state *State) UpdateResumeOffsets(s *kafka.Snapshot, settled Settled) {
	for id, offset := range FirstLostOffsets(s, settled).All() {
		state.Resume.Lower(id, offset)
	}
}

// Export is a directory with exported records. The path is stored in the cluster's configuration, where others can
// change it, so the tool only reads from the directory.
type Export struct {
	Host string `json:"host"`
	Dir  string `json:"dir"`
	// Segments lists the ID of each segment, so that copies in other directories are recognized too.
	Segments []string `json:"segments"`
}

// Exports is a list of export directories. Each segment appears in only one of them.
type Exports []Export

// Segments returns the segments of all directories.
func (all *Exports) Segments() []string {
	return lo.FlatMap(*all, func(e Export, _ int) []string { return e.Segments })
}

// Forget removes the segments from the list, along with any entry that becomes empty. It deletes no files.
func (all *Exports) Forget(ids []string) {
	*all = lo.FilterMap(*all, func(e Export, _ int) (Export, bool) {
		e.Segments = lo.Without(e.Segments, ids...)
		return e, len(e.Segments) > 0
	})
}
