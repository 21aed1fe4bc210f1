package drill

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/test/framework/segment"
)

// findSurvivors determines the acknowledged records that are on the disk of a broker within the operator's reach.
func (d *drill) findSurvivors() {
	d.settle()
	d.survivors = d.heldBy(d.inReach(brokers))
}

// heldBy returns the acknowledged records that any of the brokers has.
func (d *drill) heldBy(ids []int32) recordSets {
	held := recordSets{}
	for p, values := range d.acknowledged {
		held[p] = lo.Without(values, d.missingFrom(p, values, ids...)...)
	}
	return held
}

// missingFrom returns the values that none of the brokers has in its log of the partition.
func (d *drill) missingFrom(p Partition, values []string, ids ...int32) []string {
	for _, id := range ids {
		if len(values) > 0 {
			values = lo.Without(values, valuesOf(d.cluster.Records(p.Topic, p.Index, id))...)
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

// checkRecords requires every survivor in the log of a replica, or in an export.
func (d *drill) checkRecords() error {
	d.settle()
	d.fire(CheckSurvivors)
	if err := d.requireKept(d.survivors); err != nil {
		return fmt.Errorf("%w: %w", ErrRecordsLost, err)
	}
	return nil
}

func (d *drill) requireKept(records recordSets) (err error) {
	var exported map[string]bool
	var affected []Partition
	lost := 0
	for _, p := range d.partitions {
		missing := d.missingFrom(p, records[p], brokers...)
		if len(missing) > 0 && exported == nil {
			d.fire(CheckExportedOnly)
			if exported, err = readExports("."); err != nil {
				return err
			}
		}
		missing = slices.DeleteFunc(missing, func(value string) bool { return exported[value] })
		if len(missing) > 0 {
			affected = append(affected, p)
			lost = lost + len(missing)
		}
	}
	if lost > 0 {
		return fmt.Errorf("%d records of %d partitions, such as %s, are in no log and no export",
			lost, len(affected), affected[0])
	}
	return nil
}

// readExports returns the record values in all segments below dir, except in subdirectories with a skipped name.
func readExports(dir string, skipped ...string) (map[string]bool, error) {
	values := map[string]bool{}
	return values, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if slices.Contains(skipped, filepath.Base(path)) {
			return fs.SkipDir
		}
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
