package maven

import (
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// progress reports the start and end of a download and, on a terminal, a running count.
type progress struct {
	out            io.Writer // may be nil
	terminal       bool
	fetched, files int
}

func startProgress(out io.Writer, files int, bytes int64) *progress {
	size := ""
	if bytes > 0 {
		size = fmt.Sprintf(" (%.1f MB)", float64(bytes)/1e6)
	}
	if out != nil {
		fmt.Fprintf(out, "fetching %d files%s with mvn\n", files, size)
	}
	f, ok := out.(*os.File)
	return &progress{out: out, terminal: ok && term.IsTerminal(int(f.Fd())), files: files}
}

// line counts the dependency plugin's "Copying a.jar to b" lines.
func (p *progress) line(text string) {
	if p.terminal && strings.Contains(text, "Copying ") {
		p.fetched++
		fmt.Fprintf(p.out, "\r%d of %d files", p.fetched, p.files)
	}
}

func (p *progress) end(done bool) {
	if p.terminal {
		fmt.Fprint(p.out, "\r\x1b[K")
	}
	if p.out != nil && done {
		fmt.Fprintf(p.out, "fetched %d files\n", p.files)
	}
}
