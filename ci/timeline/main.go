// Command timeline renders partition 0 of a recorded run as SVG. See 'make timeline'.
package main

import (
	"fmt"
	"io"
	"os"
	"slices"

	"observer-patch/test/framework/history"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: timeline EVENTS")
		os.Exit(2)
	}
	h, err := history.Load(os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "timeline:", err)
		os.Exit(1)
	}
	draw(os.Stdout, h)
}

// Layout in pixels: one row per broker, and one for writes.
const (
	left, width = 70, 560
	top, row    = 50, 34
)

// roles is the legend: CSS class and label.
var roles = [][2]string{{"leader", "leader"}, {"sync", "in sync"}, {"copying", "outside the ISR"}, {"down", "down"},
	{"writes", "writes are acknowledged"}}

func draw(w io.Writer, h history.History) {
	var replicas []int32
	for _, s := range h.Samples("") {
		replicas = slices.Sorted(slices.Values(s.Replicas))
	}
	writes, end := acknowledged(h)
	x := func(ms float64) float64 { return left + width*ms/end }
	bottom := top + row*(len(replicas)+1)
	fmt.Fprintf(w,
		`<svg xmlns="http://www.w3.org/2000/svg" width="%d" viewBox="0 0 %[1]d %d" role="img" aria-labelledby="t">
<title id="t">Leader, ISR and acknowledged records of one partition</title>
<style>
  text { font: 13px system-ui, sans-serif; fill: #24292f }
  .note { fill: #57606a; font-size: 12px }
  .leader { fill: #1a7f37 } .sync { fill: #7cc68d } .copying { fill: #0969da }
  .down { fill: #d0d7de } .writes { fill: #57606a }
  @media (prefers-color-scheme: dark) {
    text { fill: #e6edf3 } .note { fill: #9da7b3 }
    .leader { fill: #3fb950 } .sync { fill: #1f6f35 } .copying { fill: #1f6feb }
    .down { fill: #30363d } .writes { fill: #9da7b3 }
  }
</style>
`, left+width+12, bottom+24)
	at := 0
	for _, r := range roles {
		fmt.Fprintf(w, `<rect class="%s" x="%d" y="12" width="14" height="14"/><text x="%d" y="24">%s</text>`+"\n", r[0],
			at, at+20, r[1])
		at += 44 + 7*len(r[1])
	}
	rows := map[string][]span{"writes": writes}
	names := []string{}
	for _, broker := range replicas {
		names = append(names, fmt.Sprintf("broker %d", broker))
		rows[names[len(names)-1]] = spans(h, broker, end)
	}
	for i, name := range append(names, "writes") {
		fmt.Fprintf(w, `<text x="0" y="%d">%s</text>`+"\n", top+i*row+17, name)
		for _, s := range rows[name] {
			fmt.Fprintf(w, `<rect class="%s" x="%.1f" y="%d" width="%.1f" height="24"/>`+"\n", s.role, x(s.from), top+i*row,
				x(s.to)-x(s.from))
		}
	}
	for second := 0; float64(second)*1000 < end-1000; second += 5 {
		fmt.Fprintf(w, `<text class="note" x="%.1f" y="%d">%d s</text>`+"\n", x(float64(second)*1000), bottom+12, second)
	}
	fmt.Fprintln(w, "</svg>")
}

// acknowledged returns the spans in which partition 0 acknowledged a record at least every 500 ms, and the time of
// the last acknowledgement.
func acknowledged(h history.History) (writes []span, end float64) {
	var times []float64
	for _, op := range h.Ops() {
		if op.Partition == 0 && op.Outcome == history.Acked {
			times = append(times, op.End)
		}
	}
	slices.Sort(times)
	for _, at := range times {
		if len(writes) == 0 || at > end+500 {
			writes = append(writes, span{"writes", at, at})
		}
		writes[len(writes)-1].to = at
		end = at
	}
	return writes, end
}

// span is an interval in which a replica had one role, in milliseconds since the start of the run.
type span struct {
	role     string
	from, to float64
}

// spans returns the successive roles of the broker's replica of partition 0.
func spans(h history.History, broker int32, end float64) []span {
	var out []span
	down := false
	add := func(at float64, role string) {
		if len(out) > 0 && out[len(out)-1].role == role || at > end {
			return
		}
		if len(out) > 0 {
			out[len(out)-1].to = at
		}
		out = append(out, span{role, at, end})
	}
	for _, e := range h {
		if e.Fault != nil && slices.Contains(e.Fault.Targets, broker) {
			down = e.Fault.Phase == history.Inject
			if down {
				add(e.At, "down")
			}
		}
		for _, s := range e.Samples("") {
			switch {
			case s.ID != 0 || down:
			case s.Leader == broker:
				add(e.At, "leader")
			case s.InISR(broker):
				add(e.At, "sync")
			default:
				add(e.At, "copying")
			}
		}
	}
	return out
}
