package maven

import (
	"cmp"
	"context"
	"encoding/xml"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"
)

// LocalRepositories returns the directories that may be the user's local Maven repository, the
// most likely first: maven.repo.local in the user's options, localRepository in the
// user's settings.xml, and ~/.m2/repository. A wrong guess does no harm, since every file
// is recognized by its digest.
func LocalRepositories() []string {
	var out []string
	add := func(dir string) {
		if dir != "" && !slices.Contains(out, dir) {
			out = append(out, dir)
		}
	}

	add(userOption("-Dmaven.repo.local"))
	if home := cmp.Or(userHome(), os.Getenv("HOME")); home != "" {
		// Missing or unreadable settings select the default.
		text, err := os.ReadFile(cmp.Or(userOption("-s", "--settings"), filepath.Join(home, ".m2", "settings.xml")))
		if err == nil {
			add(settingsRepository(text))
		}
		add(filepath.Join(home, ".m2", "repository"))
	}
	return out
}

// lockRepository locks the local Maven repository, because Maven 3 does not coordinate concurrent downloads by default.
// The cache's lock is not enough, since processes with different caches share the repository. If the repository cannot
// be locked, it is used without a lock, so an error is returned only if ctx is done.
func lockRepository(ctx context.Context) (unlock func(), err error) {
	dirs := LocalRepositories()
	if len(dirs) == 0 || os.MkdirAll(dirs[0], 0o755) != nil {
		return func() {}, nil
	}
	lock := flock.New(dirs[0], flock.SetFlag(os.O_RDONLY))
	if _, err := lock.TryLockContext(ctx, 50*time.Millisecond); err != nil {
		return func() {}, ctx.Err()
	}
	return func() { _ = lock.Unlock() }, nil
}

var placeholder = regexp.MustCompile(`\$\{[^}]*\}`)

// settingsRepository returns the localRepository value of a settings.xml. It returns "" if the value is missing or uses
// a property other than user.home and env.*.
func settingsRepository(text []byte) string {
	var settings struct {
		LocalRepository string `xml:"localRepository"`
	}

	if err := xml.Unmarshal(text, &settings); err != nil {
		return ""
	}

	dir := placeholder.ReplaceAllStringFunc(strings.TrimSpace(settings.LocalRepository), func(p string) string {
		name := p[2 : len(p)-1]
		if name == "user.home" {
			return cmp.Or(userHome(), os.Getenv("HOME"))
		}
		if variable, ok := strings.CutPrefix(name, "env."); ok {
			return os.Getenv(variable)
		}
		return p
	})

	if strings.Contains(dir, "${") {
		return ""
	}
	return dir
}
