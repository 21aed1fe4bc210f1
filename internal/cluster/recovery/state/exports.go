package state

import (
	"os"
	"path/filepath"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/recovery/export"
)

// Export is a directory with exported records. The path is stored in the cluster's configuration, where others can
// change it, so the tool only reads from the directory.
type Export struct {
	Host string `json:"host"`
	Dir  string `json:"dir"`
	// Segments lists the [export.Segment.ID] of each segment, so that copies in other directories are recognized too.
	Segments []string `json:"segments"`
}

// Exports is a list of export directories. Each segment appears in only one of them.
type Exports []Export

// Segments returns the segments of all directories.
func (all *Exports) Segments() []string {
	return lo.FlatMap(*all, func(e Export, _ int) []string { return e.Segments })
}

// Remember records the segments' location on this machine, replacing any earlier location.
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

// Forget removes the segments from the list, along with any entry that becomes empty. It deletes no files.
func (all *Exports) Forget(ids []string) {
	*all = lo.FilterMap(*all, func(e Export, _ int) (Export, bool) {
		e.Segments = lo.Without(e.Segments, ids...)
		return e, len(e.Segments) > 0
	})
}
