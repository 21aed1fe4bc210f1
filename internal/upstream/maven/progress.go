package maven

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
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
		size = " (" + humanize.Bytes(uint64(bytes)) + ")"
	}
	if out != nil {
		fmt.Fprintf(out, "fetching %s%s with mvn\n", english.Plural(files, "file", ""), size)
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
		fmt.Fprintf(p.out, "fetched %s\n", english.Plural(p.files, "file", ""))
	}
}
