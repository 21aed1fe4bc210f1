package maven

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/versions"
)

// Resolver looks up pinned artifacts in the cache, then in the local Maven repository, and finally downloads them
// with mvn.
type Resolver struct {
	// Cache stores verified artifacts. It is required.
	Cache *cache.Cache
	// Repositories are searched before running mvn; see [LocalRepositories].
	Repositories []string
	// Offline disables downloads.
	Offline bool
	// Progress receives download progress. It may be nil.
	Progress io.Writer
	// Log receives warnings about corrupt files. It may be nil.
	Log *slog.Logger

	// unreachable is the first failure to reach a repository. Later downloads return it instead of waiting again.
	unreachable atomic.Pointer[DownloadError]
	// homes is known after the first run of mvn.
	homes atomic.Pointer[homes]
}

// Resolve returns the artifacts in the order given, verifying each SHA-256 on every call. A mismatch that persists
// after a fresh download is an [errkind.Integrity] error. If mvn fails, the error wraps a [*DownloadError].
func (r *Resolver) Resolve(ctx context.Context, locked []versions.LockedArtifact) ([]Artifact, error) {
	out := make([]Artifact, len(locked))
	var missing []int // indexes into locked
	for i, artifact := range locked {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		path, err := r.findLocal(artifact)
		if errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, i)
		} else if err != nil {
			return nil, err
		}
		out[i] = Artifact{Coordinates: artifact.Coordinates, SHA256: artifact.SHA256, Path: path}
	}

	if len(missing) == 0 {
		return out, nil
	}
	if r.Offline {
		return nil, r.offlineError(locked, missing)
	}

	err := r.Cache.Stage(ctx, func(dir string) error { return r.fetch(ctx, dir, locked, missing, out) })
	if err != nil {
		return nil, err
	}
	return out, nil
}

// findLocal searches the cache and the local repositories. It returns [fs.ErrNotExist] if a download is needed.
func (r *Resolver) findLocal(artifact versions.LockedArtifact) (string, error) {
	k := key(artifact.Coordinates, artifact.Digest)
	path, err := r.Cache.Get(k)
	if err == nil {
		return path, nil
	}
	if err := r.ignoreMismatch(err, "the cached copy is corrupt and will be replaced"); err != nil {
		return "", err
	}

	for _, repository := range r.Repositories {
		path, err := r.Cache.Put(k, filepath.Join(repository, filepath.FromSlash(artifact.Coordinates.Path())))
		if err == nil {
			return path, nil
		}
		if err := r.ignoreMismatch(err, "ignoring a mismatched file in the local Maven repository"); err != nil {
			return "", err
		}
	}
	return "", fs.ErrNotExist
}

// ignoreMismatch returns nil for a missing file or a digest mismatch, and logs the mismatch. It returns other errors
// unchanged.
func (r *Resolver) ignoreMismatch(err error, what string) error {
	if mismatch, ok := errors.AsType[*cache.MismatchError](err); ok {
		if r.Log != nil {
			r.Log.Warn(what, "detail", mismatch.Error())
		}
		return nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// fetch downloads the artifacts that no other process has cached meanwhile. Mismatches are retried once with an
// empty local repository, in case the user's repository has a corrupt copy.
func (r *Resolver) fetch(
	ctx context.Context, dir string, locked []versions.LockedArtifact, missing []int, out []Artifact,
) error {
	var pending []int
	for _, i := range missing {
		if path, err := r.Cache.Get(key(locked[i].Coordinates, locked[i].Digest)); err == nil {
			out[i].Path = path
		} else {
			pending = append(pending, i)
		}
	}

	var mismatch error
	for _, fresh := range []bool{false, true} {
		if len(pending) == 0 {
			return nil
		}

		files := make([]versions.LockedArtifact, len(pending))
		for n, i := range pending {
			files[n] = locked[i]
		}

		paths, bad, err := r.download(ctx, filepath.Join(dir, fmt.Sprint("fresh-", fresh)), files, fresh)
		if err != nil {
			return err
		}

		for n, i := range pending {
			out[i].Path = paths[n]
		}

		pending = slices.DeleteFunc(pending, func(i int) bool { return out[i].Path != "" })
		mismatch = bad
	}

	if mismatch != nil {
		mismatch = fmt.Errorf("%w\nA second download did not help. Check whether a mirror or upstream changed it. "+
			"The lock is never updated automatically", mismatch)
	}
	return errkind.Integrity.Wrap(mismatch)
}

// download downloads artifacts into the cache and returns their paths. An artifact that does not match its pinned
// digest gets an empty path, and is reported in the result mismatch.
func (r *Resolver) download(
	ctx context.Context, dir string, locked []versions.LockedArtifact, fresh bool,
) (paths []string, mismatch, err error) {
	files := make([]Coordinates, len(locked))
	var bytes int64
	for i, artifact := range locked {
		files[i] = artifact.Coordinates
		bytes += artifact.Size
	}

	copied, err := r.fetchWithProgress(ctx, dir, files, bytes, fresh)
	if err != nil {
		return nil, nil, fmt.Errorf("fetch %s, beginning with %s: %w", textutil.Count(len(files), "file"), files[0], err)
	}

	paths = make([]string, len(files))
	for i, artifact := range locked {
		path, err := r.Cache.Put(key(files[i], artifact.Digest), copied[i])
		var m *cache.MismatchError
		switch {
		case err == nil:
			paths[i] = path
		case errors.As(err, &m):
			mismatch = errors.Join(mismatch, fmt.Errorf("%s differs from versions.lock: %w", files[i], m))
		default:
			return nil, nil, fmt.Errorf("%s: mvn succeeded, but the file is missing: %w", files[i], err)
		}
	}
	return paths, mismatch, nil
}

func (r *Resolver) offlineError(locked []versions.LockedArtifact, missing []int) error {
	var names []string
	for _, i := range missing[:min(3, len(missing))] {
		names = append(names, locked[i].Coordinates.String())
	}
	if len(missing) > len(names) {
		names = append(names, fmt.Sprintf("and %d more", len(missing)-len(names)))
	}
	return fmt.Errorf("--offline: %d files are neither in the cache %s nor in the local Maven repository (%s): %s; "+
		"run once without --offline",
		len(missing), r.Cache.Root(), strings.Join(r.Repositories, ", "), strings.Join(names, ", "))
}
