package state

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/recovery/export"
)

// Export is a directory with exported records. The path comes from an untrusted note, so the tool only reads from it.
type Export struct {
	Host string `json:"host"`
	Dir  string `json:"dir"`
	// Segments identify the contents, so that a copy in any other directory serves too; see [export.Segment.ID].
	Segments []string `json:"segments"`
}

// Exports has each segment once.
type Exports []Export

// Segments returns the segments of all directories.
func (all *Exports) Segments() []string {
	return lo.FlatMap(*all, func(e Export, _ int) []string { return e.Segments })
}

// Locations returns HOST:DIRECTORY for each segment.
func (all *Exports) Locations() map[string]string {
	locations := map[string]string{}
	for _, e := range *all {
		for _, id := range e.Segments {
			locations[id] = e.Host + ":" + e.Dir
		}
	}
	return locations
}

// ExplainAbsent says what to do about a segment that this run cannot read.
func (all *Exports) ExplainAbsent(id string) error {
	e, _ := lo.Find(*all, func(e Export) bool { return slices.Contains(e.Segments, id) })
	if host, _ := os.Hostname(); host != e.Host {
		return fmt.Errorf("its export is %s on %s; run the command there, or name a copy with --export-dir", e.Dir, e.Host)
	}
	return fmt.Errorf("its files in %s are deleted, damaged or unreadable. Name a copy with --export-dir; if a broker "+
		"still has its saved files, 'observerctl salvage export --log-dir DIR' makes one. Otherwise use --keep", e.Dir)
}

// Remember records that segments are on this machine, in place of where they were before.
func (all *Exports) Remember(exported export.Export) error {
	host, err := os.Hostname()
	if err != nil {
		return err
	}

	for _, segments := range lo.PartitionBy(exported.Segments, export.Segment.Dir) {
		dir, err := filepath.Abs(segments[0].Dir())
		if err != nil {
			return err
		}

		ids := export.Export{Segments: segments}.IDs()
		all.Forget(ids)
		*all = append(*all, Export{Host: host, Dir: dir, Segments: ids})
	}
	return nil
}

// Forget removes segments, and the directories that have no others.
func (all *Exports) Forget(ids []string) {
	*all = lo.FilterMap(*all, func(e Export, _ int) (Export, bool) {
		e.Segments = lo.Without(e.Segments, ids...)
		return e, len(e.Segments) > 0
	})
}
