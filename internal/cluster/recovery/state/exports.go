package state

import (
	"os"
	"path/filepath"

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
