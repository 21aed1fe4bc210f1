package maven

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"observer-patch/internal/textutil"
)

// fetchWithProgress is like fetchFiles, and reports to r.Progress. size is the total in bytes, or 0 if it is not known.
func (r *Resolver) fetchWithProgress(
	ctx context.Context, dir string, files []Coordinates, size int64, fresh bool,
) ([]string, error) {
	if earlier := r.unreachable.Load(); earlier != nil {
		return nil, fmt.Errorf("not tried, because of an earlier failure of %w", earlier)
	}

	count := textutil.Count(len(files), "file")
	if size > 0 {
		r.progressf("fetching %s (%s) with mvn", count, humanize.Bytes(uint64(size)))
	} else {
		r.progressf("fetching %s with mvn", count)
	}

	progress := textutil.Progress{Out: r.Progress}
	fetched := 0
	paths, err := r.fetchFiles(ctx, dir, files, fresh, func(line string) {
		// mvn prints "Downloaded from REPOSITORY: URL" for each file. Show the running count only on a terminal.
		if strings.Contains(line, "Downloaded from ") && textutil.IsTerminal(r.Progress) {
			fetched++
			progress.Show(fmt.Sprintf("%d of %d files", fetched, len(files)))
		}
	})
	progress.Clear()
	if err == nil {
		r.progressf("fetched %s", count)
	}
	if failed, ok := errors.AsType[*DownloadError](err); ok && failed.Unreachable {
		r.unreachable.Store(failed)
	}
	return paths, err
}

func (r *Resolver) progressf(format string, args ...any) {
	if r.Progress != nil {
		fmt.Fprintf(r.Progress, format+"\n", args...)
	}
}
