package golden

import (
	"cmp"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// failureRecorder stands in for a test that is expected to fail.
type failureRecorder struct {
	testing.TB
	failed bool
}

func (r *failureRecorder) Errorf(string, ...any) { r.failed = true }

func (r *failureRecorder) FailNow() { runtime.Goexit() }

// AssertBlock compares the marked block "a" of a page with the generated text, got. With -update, it rewrites the block
// instead.
func TestAssertBlock(t *testing.T) {
	const (
		start = "<!-- generated: a -->"
		other = " text <!-- generated: b -->2<!-- end -->"
	)
	for _, tc := range []struct {
		name   string
		page   string
		got    string
		update bool
		fails  bool
		// want is the page afterwards, if it changes.
		want string
	}{
		{name: "up to date", page: start + "1" + blockEnd + other, got: "1"},
		{name: "out of date", page: start + "0" + blockEnd, got: "1", fails: true},
		{name: "no such block", page: other, got: "1", update: true, fails: true},
		{name: "the end marker is missing", page: start + "0" + other, got: "1", update: true, fails: true},
		{
			name:   "an update leaves the rest alone",
			page:   start + "0" + blockEnd + other,
			got:    "$1",
			update: true,
			want:   start + "$1" + blockEnd + other,
		},
		{name: "adds blank lines", page: start + blockEnd, got: "1\n", update: true, want: start + "\n\n1\n\n" + blockEnd},
	} {
		t.Run(tc.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "page.md")
			require.NoError(t, os.WriteFile(path, []byte(tc.page), 0o644))
			defer func(was bool) { *update = was }(*update)
			*update = tc.update

			recorder := &failureRecorder{TB: t}
			var wg sync.WaitGroup
			wg.Go(func() { AssertBlock(recorder, path, "a", tc.got) }) // FailNow ends its goroutine
			wg.Wait()

			assert.Equal(t, tc.fails, recorder.failed)
			page, err := os.ReadFile(path)
			require.NoError(t, err)
			assert.Equal(t, cmp.Or(tc.want, tc.page), string(page))
		})
	}
}
