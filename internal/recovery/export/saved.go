package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/errkind"
	"observer-patch/internal/javaconf"
)

const metaProperties = "meta.properties"

// savedName matches FROM.UNTIL.EPOCH.TOPICID.TOPIC-PARTITION.saved.log; see docs/maintain/patch.md.
var savedName = regexp.MustCompile(`^(\d+)\.(\d+)\.(-?\d+)\.([\w-]+)\.([\w.-]+)-(\d+)\.saved\.log(?:\.tmp)?$`)

// SavedFile is a file in a broker's log directory, to which the broker copied records before truncating them.
type SavedFile struct {
	Origin
	Path string `json:"path"`
	// Broker is -1 for a file that was copied without its meta.properties.
	Broker int32 `json:"broker"`
	// From and Until delimit the saved offsets. If the file is a hard link to a log segment, it can contain other offsets
	// too, which are ignored.
	From  int64 `json:"from"`
	Until int64 `json:"until"`
	// Epoch is the last leader epoch of the replica's log.
	Epoch   int32 `json:"epoch"`
	Records int64 `json:"records"`
	// Damage explains why not all saved offsets are readable.
	Damage string `json:"damage,omitempty"`
	// Leftover marks a temporary file that can be ignored, because the finished file exists and is intact.
	Leftover bool `json:"leftover,omitempty"`
}

// Reported converts the file to the form in which brokers list their saved files in responses. The size is not set.
func (f SavedFile) Reported() kafka.SavedRecords {
	return kafka.SavedRecords{
		PartitionID: f.PartitionID(),
		TopicID:     f.TopicID,
		From:        f.From,
		Until:       f.Until,
		Epoch:       f.Epoch,
	}
}

// FindSaved reads and verifies the saved files in the given log directories, and sorts them by partition and offset. It
// skips partitions that do not match the given filter. The filter receives topic names as they appear in the file
// names, where long names are shortened.
func FindSaved(ctx context.Context, logDirs []string, selected func(Origin) bool) ([]SavedFile, error) {
	files := []SavedFile{}
	for _, dir := range logDirs {
		found, err := findSaved(ctx, dir, selected)
		if err != nil {
			return nil, err
		}
		files = append(files, found...)
	}

	slices.SortFunc(files, func(a, b SavedFile) int {
		return cmp.Or(cmp.Compare(a.Key(), b.Key()), cmp.Compare(a.From, b.From), cmp.Compare(a.Path, b.Path))
	})
	return slices.Compact(files), nil
}

func findSaved(ctx context.Context, dir string, selected func(Origin) bool) ([]SavedFile, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, errkind.Invalid.Wrap(err)
	}

	cluster, broker, err := OwnerOf(dir)
	if err != nil {
		return nil, err
	}

	var files []SavedFile
	intact := map[string]bool{}
	recognized := cluster != ""
	for _, entry := range entries {
		parts := savedName.FindStringSubmatch(entry.Name())
		if parts == nil {
			continue
		}

		recognized = true
		f := SavedFile{Origin: Origin{ClusterID: cluster}, Path: filepath.Join(dir, entry.Name()), Broker: broker}
		_, err := fmt.Sscanf(strings.Join(parts[1:], " "), "%d %d %d %s %s %d",
			&f.From, &f.Until, &f.Epoch, &f.TopicID, &f.Topic, &f.Partition)
		if err != nil {
			return nil, fmt.Errorf("name of %s: %w", f.Path, err)
		}
		if !selected(f.Origin) {
			continue
		}

		f.Leftover = intact[strings.TrimSuffix(f.Path, ".tmp")]
		if !f.Leftover {
			f.Damage, err = f.read(ctx, func(b recordbatch.Batch) error {
				f.Records += b.Count()
				return nil
			})
			if err != nil {
				return nil, err
			}
		}

		intact[f.Path] = f.Damage == ""
		files = append(files, f)
	}

	if !recognized {
		return nil, errkind.Invalid.Errorf("%s has neither saved files nor %s; expected an entry of the broker's log.dirs",
			dir, metaProperties)
	}
	return files, nil
}

// OwnerOf returns the cluster and the broker of a log directory, or "" and -1 for any other directory.
func OwnerOf(dir string) (cluster string, broker int32, err error) {
	path := filepath.Join(dir, metaProperties)
	data, err := readSmallFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return "", kafka.None, nil
	}
	if err != nil {
		return "", kafka.None, err
	}

	meta, err := javaconf.ReadProperties(data)
	if err != nil {
		return "", kafka.None, fmt.Errorf("%s: %w", path, err)
	}

	broker = kafka.None
	if id, err := strconv.ParseInt(cmp.Or(meta["node.id"], meta["broker.id"]), 10, 32); err == nil {
		broker = int32(id)
	}
	return meta["cluster.id"], broker, nil
}

// read visits the file's batches. If the file is damaged, read stops there and returns a description of the damage.
func (f SavedFile) read(ctx context.Context, visit visitor) (damage string, err error) {
	in, err := openFile(f.Path)
	if err != nil {
		return "", err
	}
	defer in.Close()

	next := f.From
	err = readBatches(ctx, in, func(b recordbatch.Batch) error {
		switch {
		case b.BaseOffset >= f.Until:
			return kafka.ErrStopReading
		case b.LastOffset < f.From && next == f.From:
			return nil
		case b.LastOffset < next: // the CRC does not cover the base offset
			return fmt.Errorf("%w: offset %d is out of order", recordbatch.ErrCorrupt, b.BaseOffset)
		}
		next = b.LastOffset + 1
		return visit(b)
	})

	switch {
	case err != nil && !errors.Is(err, recordbatch.ErrCorrupt):
		return "", err
	case next < f.Until:
		return fmt.Sprintf("offsets %d to %d are unreadable: %v", next, f.Until-1, cmp.Or(err, io.ErrUnexpectedEOF)), nil
	}
	return "", nil
}

// Lacks returns the saved files that the export does not fully contain: files that are damaged, and files with a batch
// of which the export has no identical copy. It also verifies the checksums of the segments that it compares.
func (e Export) Lacks(ctx context.Context, files []SavedFile) ([]SavedFile, error) {
	segments := lo.GroupBy(e.Segments, Segment.Key)

	var lacking []SavedFile
	exported := map[digest]bool{}
	for i, f := range files {
		if i == 0 || f.Key() != files[i-1].Key() {
			clear(exported)
			for _, s := range segments[f.Key()] {
				err := s.read(ctx)(func(b recordbatch.Batch) error {
					exported[identify(b)] = true
					return nil
				})
				if err != nil {
					return nil, err
				}
			}
		}

		if f.Leftover {
			continue
		}

		covered := true
		damage, err := f.read(ctx, func(b recordbatch.Batch) error {
			covered = covered && exported[identify(b)]
			return nil
		})
		if err != nil {
			return nil, err
		}
		if !covered || damage != "" {
			lacking = append(lacking, f)
		}
	}
	return lacking, nil
}

// Delete removes files that [FindSaved] returned. If a file is a hard link to a log segment, that segment is not
// affected.
func Delete(files []SavedFile) error {
	for _, f := range slices.Backward(files) { // remove each temporary file before its finished file
		if err := os.Remove(f.Path); err != nil {
			return err
		}
	}
	return nil
}

// OriginOf returns the origin of a file that a broker has reported.
func OriginOf(f kafka.SavedRecords) Origin {
	return Origin{Topic: f.Topic, TopicID: f.TopicID, Partition: f.Partition}
}
