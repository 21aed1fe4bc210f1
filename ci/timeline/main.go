// Command timeline reads the output of 'observer-patch demo --events' on stdin, and draws it as SVG.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"observer-patch/internal/demo"
)

func main() {
	samples, err := read(os.Stdin)
	if err != nil {
		fmt.Fprintln(os.Stderr, "timeline:", err)
		os.Exit(1)
	}
	draw(os.Stdout, samples)
}

// read decodes the samples, and makes their times relative to the first sample.
func read(in io.Reader) ([]demo.Sample, error) {
	var samples []demo.Sample
	for lines := json.NewDecoder(in); lines.More(); {
		var s demo.Sample
		if err := lines.Decode(&s); err != nil {
			return nil, err
		}
		samples = append(samples, s)
	}
	if len(samples) < 2 {
		return nil, errors.New("expected the events of a demo on stdin")
	}
	first := samples[0].ElapsedMs
	for i := range samples {
		samples[i].ElapsedMs -= first
	}
	return samples, nil
}

// Layout in pixels: one row per broker, and one for writes.
const (
	left      = 70
	width     = 560
	top       = 50
	rowHeight = 34
)

// state is what a bar shows. Its value is a CSS class.
type state string

const (
	leader  state = "leader"
	inSync  state = "sync"
	copying state = "copying"
	down    state = "down"
	writes  state = "writes"
	nothing state = ""
)

var legend = []struct {
	state state
	label string
}{
	{state: leader, label: "leader"},
	{state: inSync, label: "in sync"},
	{state: copying, label: "outside the ISR"},
	{state: down, label: "down"},
	{state: writes, label: "writes are acknowledged"},
}

const header = `<svg xmlns="http://www.w3.org/2000/svg" width="%d" viewBox="0 0 %[1]d %d"
  role="img" aria-labelledby="t">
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
`

func draw(w io.Writer, samples []demo.Sample) {
	replicas := slices.Sorted(slices.Values(samples[0].Replicas))
	endMs := samples[len(samples)-1].ElapsedMs
	x := func(ms int64) float64 { return left + width*float64(ms)/float64(endMs) }
	bottom := top + rowHeight*(len(replicas)+1)
	fmt.Fprintf(w, header, left+width+12, bottom+24)

	at := 0
	for _, entry := range legend {
		fmt.Fprintf(w, `<rect class="%s" x="%d" y="12" width="14" height="14"/>`, entry.state, at)
		fmt.Fprintf(w, `<text x="%d" y="24">%s</text>`+"\n", at+20, entry.label)
		at += 44 + 7*len(entry.label)
	}

	y := top
	row := func(name string, stateAt func(i int) state) {
		fmt.Fprintf(w, `<text x="0" y="%d">%s</text>`+"\n", y+17, name)
		for _, b := range bars(samples, stateAt) {
			fmt.Fprintf(w, `<rect class="%s" x="%.1f" y="%d" width="%.1f" height="24"/>`+"\n",
				b.state, x(b.fromMs), y, x(b.untilMs)-x(b.fromMs))
		}
		y += rowHeight
	}
	for _, broker := range replicas {
		row(fmt.Sprint("broker ", broker), func(i int) state { return replicaState(samples[i], broker) })
	}
	row("writes", func(i int) state {
		if samples[i+1].Acknowledged > samples[i].Acknowledged {
			return writes
		}
		return nothing
	})

	for ms := int64(0); ms < endMs-1000; ms += 5000 {
		fmt.Fprintf(w, `<text class="note" x="%.1f" y="%d">%d s</text>`+"\n", x(ms), bottom+12, ms/1000)
	}
	fmt.Fprintln(w, "</svg>")
}

func replicaState(s demo.Sample, broker int32) state {
	switch {
	case !slices.Contains(s.Running, broker):
		return down
	case s.Leader == broker:
		return leader
	case slices.Contains(s.ISR, broker):
		return inSync
	default:
		return copying
	}
}

// bar is an interval with one state.
type bar struct {
	state   state
	fromMs  int64
	untilMs int64
}

// bars merges consecutive intervals that have the same state. stateAt returns the state between samples i and i+1.
func bars(samples []demo.Sample, stateAt func(i int) state) []bar {
	var merged []bar
	for i := range len(samples) - 1 {
		if len(merged) == 0 || merged[len(merged)-1].state != stateAt(i) {
			merged = append(merged, bar{state: stateAt(i), fromMs: samples[i].ElapsedMs})
		}
		merged[len(merged)-1].untilMs = samples[i+1].ElapsedMs
	}
	return slices.DeleteFunc(merged, func(b bar) bool { return b.state == nothing })
}
