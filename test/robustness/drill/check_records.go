// This file checks that a recovery keeps all survivors. A survivor is an acknowledged record that is still on some
// broker's disk after the incident, either in a log or in a file that the broker saved before truncating its log.

package drill

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/test/framework/segment"
)

// reader is [Cluster.Records] or [Cluster.SavedRecords].
type reader func(topic string, partition, broker int32) []segment.Record

// onDisk reads the log and the saved files.
func (d *drill) onDisk(topic string, partition, broker int32) []segment.Record {
	return append(d.cluster.Records(topic, partition, broker), d.cluster.SavedRecords(topic, partition, broker)...)
}

// findSurvivors determines the acknowledged records that are on the disk of any broker.
func (d *drill) findSurvivors() {
	d.settle()
	d.survivors = d.heldBy(d.acknowledged, brokers, d.onDisk)
	d.hasMarker = d.findMarkers(brokers)
	d.recordLeaderLoss()
}

// writeOff applies the effect of 'salvage --write-off' to d.survivors. Only the records in the logs of running,
// reachable brokers must still be kept.
func (d *drill) writeOff() {
	remaining := d.running(d.inReach(brokers))
	d.survivors = d.heldBy(d.survivors, remaining, d.cluster.Records)
	d.hasMarker = d.findMarkers(remaining)
}

// heldBy returns the records that are stored on at least one of the brokers. A transactional record is included only if
// the brokers also store the coordinator's decision to commit it.
func (d *drill) heldBy(records recordSets, ids []int32, read reader) recordSets {
	decided := lo.Keyify(d.transactionLog(ids, read))
	held := recordSets{}
	for p, values := range records {
		held[p] = slices.DeleteFunc(lo.Without(values, missing(p, values, ids, read)...), func(value string) bool {
			decision, transactional := d.decisions[value]
			return transactional && !lo.HasKey(decided, decision)
		})
	}
	return held
}

// missingFrom returns the values that none of the brokers has in its log of the partition.
func (d *drill) missingFrom(p Partition, values []string, ids ...int32) []string {
	return missing(p, values, ids, d.cluster.Records)
}

func missing(p Partition, values []string, ids []int32, read reader) []string {
	for _, id := range ids {
		if len(values) > 0 {
			values = lo.Without(values, valuesOf(read(p.Topic, p.Index, id))...)
		}
	}
	return values
}

func valuesOf(records []segment.Record) []string {
	values := make([]string, len(records))
	for i, r := range records {
		values[i] = r.Value
	}
	return values
}

// checkRecords requires every survivor in the log of a replica, in a saved file or in an export.
func (d *drill) checkRecords() error {
	d.settle()
	d.countCheck(CheckSurvivors)
	d.recordLeaderLoss()
	if err := d.requireKept(d.survivors); err != nil {
		return fmt.Errorf("%w: %w", ErrRecordsLost, err)
	}
	return nil
}

// expectLogsKept returns a check that step s does not empty all replicas of a partition. Exporting the records first is
// not enough, because the replica that held them could have been elected instead. Partitions that were failed over are
// exempt, because the operator chose the empty replica. So are those whose replica cannot be elected, if the step says
// that it empties observers.
func (d *drill) expectLogsKept(s step) (verify func(outcome) error) {
	isEmpty := func(p Partition) bool {
		return lo.EveryBy(brokers, func(id int32) bool { return len(d.cluster.Records(p.Topic, p.Index, id)) == 0 })
	}
	filled := slices.DeleteFunc(slices.Clone(d.partitions), isEmpty)
	if s.Forecast.Effect == advice.EmptiesObservers {
		filled = slices.DeleteFunc(filled, d.electionNeedsQuorum)
	}

	return func(o outcome) error {
		for _, p := range filled {
			// Without an observer, nothing can prevent the election of a replica that returns empty. If the quorum is down,
			// the step therefore tells the operator to copy the logs first. Otherwise it says that the disks must be intact.
			isWarned := s.Forecast.Condition == advice.AfterCopyingLogs ||
				s.Forecast.LosslessIfDisksIntact && len(d.elected) > 0
			returns := isWarned || o.nodesReturned
			if returns && lo.Every(d.full, d.cluster.Partition(p.Topic, p.Index).Replicas) {
				continue
			}
			if len(d.survivors[p]) > 0 && !d.elected[p] && isEmpty(p) {
				return fmt.Errorf("%w: %s", ErrEmptied, p)
			}
		}
		return nil
	}
}

// electionNeedsQuorum reports whether the diverged replicas of p cannot be elected, because stopping its other replicas
// would also stop the majority of the controllers.
func (d *drill) electionNeedsQuorum(p Partition) bool {
	diverged := d.divergedReplicas(p)
	others := lo.Without(d.cluster.Partition(p.Topic, p.Index).Replicas, diverged...)
	remaining := lo.Without(d.running(d.layout.Controllers), others...)
	return len(diverged) > 0 && 2*len(remaining) <= len(d.layout.Controllers)
}

// recordLeaderLoss records whether any leader lacks survivors, so that [CheckReturned] is counted only in drills that
// had records to recover.
func (d *drill) recordLeaderLoss() {
	d.lostByLeaders = d.lostByLeaders || slices.ContainsFunc(d.partitions, func(p Partition) bool {
		leader := d.cluster.Partition(p.Topic, p.Index).Leader
		return leader >= 0 && len(d.missingFrom(p, d.survivors[p], leader)) > 0
	})
}

// requireKept returns an error unless each of the records is in a log, a saved file or an export.
func (d *drill) requireKept(records recordSets) (err error) {
	var exported map[string]bool
	var affected []Partition
	lost := 0
	for _, p := range d.partitions {
		absent := d.missingFrom(p, records[p], brokers...)
		if len(absent) == 0 {
			continue
		}
		if exported == nil {
			if exported, err = readExports(d.root); err != nil {
				return err
			}
		}
		unexported := lo.Reject(absent, func(value string, _ int) bool { return exported[value] })
		if len(unexported) < len(absent) {
			d.countCheck(CheckExportedOnly)
		}
		if len(unexported) > 0 {
			d.countCheck(CheckSavedOnly)
		}
		if gone := missing(p, unexported, brokers, d.cluster.SavedRecords); len(gone) > 0 {
			affected = append(affected, p)
			lost += len(gone)
		}
	}
	if lost > 0 {
		return fmt.Errorf("%d records of %d partitions, such as %s, are in no log, saved file or export",
			lost, len(affected), affected[0])
	}
	return nil
}

// readExports returns the record values in all segments below dir.
func readExports(dir string) (map[string]bool, error) {
	values := map[string]bool{}
	return values, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".log") {
			return err
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		records, err := segment.Decode(data)
		for _, r := range records {
			values[r.Value] = true
		}
		return err
	})
}

// findMarkers returns the values whose commit marker is on the disk of one of the brokers. On real brokers, the result
// is always empty.
func (d *drill) findMarkers(ids []int32) map[string]bool {
	found := map[string]bool{}
	model, simulated := d.cluster.(Model)
	if !simulated {
		return found
	}

	for _, p := range d.ledger {
		for _, id := range ids {
			for _, r := range model.RecordsWithCommitMarker(p.Topic, p.Index, id) {
				found[r.Value] = true
			}
		}
	}
	return found
}
