package experiment

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/jedib0t/go-pretty/v6/table"
	"gonum.org/v1/gonum/stat"
	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// Report is the evaluation of an experiment's data.
type Report struct {
	// Invariants must hold on any machine. Targets are goals for speed, which depend on the machine.
	Invariants, Targets []Claim
	header              table.Row
	rows                []table.Row
	notes               []string
	chart               chart
}

// Claim is a statement, and whether the data supports it.
type Claim struct {
	Text  string
	Holds bool
}

// Err returns an error that lists the violated invariants, or nil.
func (r Report) Err() (err error) {
	for _, c := range r.Invariants {
		if !c.Holds {
			err = errors.Join(err, errors.New("violated: "+c.Text))
		}
	}
	return err
}

func (r *Report) invariant(holds bool, format string, args ...any) {
	r.Invariants = append(r.Invariants, Claim{fmt.Sprintf(format, args...), holds})
}

func (r *Report) target(met bool, format string, args ...any) {
	r.Targets = append(r.Targets, Claim{fmt.Sprintf(format, args...), met})
}

func (r *Report) row(cells ...any) { r.rows = append(r.rows, cells) }

// Markdown returns the table of results and the claims.
func (r Report) Markdown() string {
	t := table.NewWriter()
	t.AppendHeader(r.header)
	t.AppendRows(r.rows)
	text := t.RenderMarkdown() + "\n\n"
	for _, c := range r.Invariants {
		text += map[bool]string{true: "- Holds: ", false: "- **Violated:** "}[c.Holds] + c.Text + ".\n"
	}
	for _, c := range r.Targets {
		text += map[bool]string{true: "- Target met: ", false: "- **Target not met:** "}[c.Holds] + c.Text + ".\n"
	}
	for _, note := range r.notes {
		text += "- " + note + "\n"
	}
	return text
}

func (e Experiment) page(d Data) string {
	text := fmt.Sprintf("# %s\n\n![%[1]s](%s)\n\n%s\n## Conditions\n\n%s\n\n",
		e.Title, PlotFile, e.evaluate(d).Markdown(), d.Method)
	text += fmt.Sprintf("Kafka %s (KRaft) on %s, %s. All nodes and clients share one machine (%s), and run with small "+
		"heaps and the C1 compiler only.\n\n", d.Release, d.Java, d.Date, d.Machine)
	for _, name := range slices.Sorted(maps.Keys(d.Jars)) {
		text += fmt.Sprintf("- `%s`, SHA-256 `%s`\n", name, d.Jars[name])
	}
	return text + fmt.Sprintf("\nGenerated from [the data](%s). Reproduce with `make experiment NAME=%s VERSION=%s`.\n",
		DataFile, e.Name, d.Release)
}

// chart is a grouped bar chart. A value of NaN omits its bar.
type chart struct {
	unit           string
	groups, series []string
	value          func(group, series string) float64
	// label formats the value above a bar. The default rounds to one decimal.
	label func(float64) string
}

// plainTicks labels the default ticks without trailing zeros.
func plainTicks(from, to float64) []plot.Tick {
	ticks := plot.DefaultTicks{}.Ticks(from, to)
	for i, tick := range ticks {
		if !tick.IsMinor() {
			ticks[i].Label = fmt.Sprintf("%.6g", tick.Value)
		}
	}
	return ticks
}

// render returns the chart as SVG.
func (c chart) render(title string) ([]byte, error) {
	const width, height = 700, 300
	p := plot.New()
	p.Title.Text = title
	p.Y.Label.Text = c.unit
	p.Legend.Top = true
	p.Legend.Left = true
	p.Y.Tick.Marker = plot.TickerFunc(plainTicks)
	if c.label == nil {
		c.label = func(value float64) string { return fmt.Sprint(math.Round(10*value) / 10) }
	}
	barWidth := vg.Length(0.7 * width / float64(len(c.groups)*len(c.series)))
	for i, series := range c.series {
		for x, group := range c.groups {
			value := c.value(group, series)
			if math.IsNaN(value) {
				continue
			}
			bar, barErr := plotter.NewBarChart(plotter.Values{value}, barWidth)
			label, labelErr := plotter.NewLabels(plotter.XYLabels{
				XYs: plotter.XYs{{X: float64(x), Y: value}}, Labels: []string{c.label(value)},
			})
			if err := cmp.Or(barErr, labelErr); err != nil {
				return nil, err
			}
			bar.XMin = float64(x)
			bar.Color = plotutil.Color(i + 2)
			bar.LineStyle.Width = 0
			bar.Offset = barWidth * vg.Length(2*i+1-len(c.series)) / 2
			label.Offset = vg.Point{X: bar.Offset, Y: 3}
			label.TextStyle[0].XAlign = draw.XCenter
			p.Add(bar, label)
			if x == 0 && len(c.series) > 1 {
				p.Legend.Add(series, bar)
			}
		}
	}
	p.NominalX(c.groups...)
	p.X.Min = -0.5
	p.X.Max = float64(len(c.groups)) - 0.5
	p.Y.Max = 1.3 * p.Y.Max // leaves room for the legend
	canvas := vgsvg.New(width, height)
	p.Draw(draw.New(canvas))
	var svg bytes.Buffer
	_, err := canvas.WriteTo(&svg)
	return svg.Bytes(), err
}

// quantile returns the empirical quantile, or NaN without samples.
func quantile(p float64, samples []float64) float64 {
	if len(samples) == 0 {
		return math.NaN()
	}
	return stat.Quantile(p, stat.Empirical, slices.Sorted(slices.Values(samples)), nil)
}

func decimals(n int, value float64) string { return strconv.FormatFloat(value, 'f', n, 64) }

// properties returns sorted key=value pairs.
func properties(settings map[string]string) (pairs []string) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		pairs = append(pairs, name+"="+settings[name])
	}
	return pairs
}
