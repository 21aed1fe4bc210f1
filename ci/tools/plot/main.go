// Command plot reads a figure as JSON from standard input, and writes it as SVG to standard output.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// The size of a plot, in points.
const width, height = 700, 300

// figure is a bar chart if it has groups, and otherwise a line chart.
type figure struct {
	Title, XUnit, YUnit string
	// Groups holds the labels of the groups of bars. The X of a bar is the index of its group.
	Groups []string
	Series []series
	// Limit is a dashed horizontal line in a line chart.
	Limit float64
}

// series implements the data interfaces of package plotter.
type series struct {
	Name   string
	Points []point
}

type point struct {
	Label string
	X, Y  float64
	// Low and High are the ends of the error bar in a line chart.
	Low, High float64
}

func (s series) Len() int                { return len(s.Points) }
func (s series) XY(i int) (x, y float64) { return s.Points[i].X, s.Points[i].Y }
func (s series) Label(i int) string      { return s.Points[i].Label }

func (s series) YError(i int) (below, above float64) {
	p := s.Points[i]
	return p.Y - p.Low, p.High - p.Y
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "plot:", err)
		os.Exit(1)
	}
}

func run() error {
	var f figure
	input := json.NewDecoder(os.Stdin)
	input.DisallowUnknownFields()
	if err := input.Decode(&f); err != nil {
		return err
	}

	p := plot.New()
	p.Title.Text = f.Title
	p.X.Label.Text = f.XUnit
	p.Y.Label.Text = f.YUnit
	p.Legend.Top = true

	add := f.addLines
	if len(f.Groups) > 0 {
		add = f.addBars
	}
	if err := add(p); err != nil {
		return err
	}

	canvas := vgsvg.New(width, height)
	p.Draw(draw.New(canvas))
	_, err := canvas.WriteTo(os.Stdout)
	return err
}

func (f figure) addBars(p *plot.Plot) error {
	barWidth := vg.Length(0.7 * width / float64(len(f.Groups)*len(f.Series)))
	for i, s := range f.Series {
		for _, top := range s.Points {
			bar, barErr := plotter.NewBarChart(plotter.Values{top.Y}, barWidth)
			label, labelErr := plotter.NewLabels(series{Points: []point{top}})
			if err := errors.Join(barErr, labelErr); err != nil {
				return err
			}

			bar.XMin = top.X
			bar.Color = plotutil.Color(i + 2)
			bar.LineStyle.Width = 0
			bar.Offset = barWidth * vg.Length(2*i+1-len(f.Series)) / 2
			label.Offset = vg.Point{X: bar.Offset, Y: 3}
			label.TextStyle[0].XAlign = draw.XCenter
			p.Add(bar, label)
			if top.X == 0 && len(f.Series) > 1 {
				p.Legend.Add(s.Name, bar)
			}
		}
	}

	p.Legend.Left = true
	p.NominalX(f.Groups...)
	p.X.Min = -0.5
	p.X.Max = float64(len(f.Groups)) - 0.5
	p.Y.Max = 1.3 * p.Y.Max // leaves room for the legend
	p.Y.Tick.Marker = plot.TickerFunc(plainTicks)
	return nil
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

func (f figure) addLines(p *plot.Plot) error {
	for i, s := range f.Series {
		line, lineErr := plotter.NewLine(s)
		bars, barsErr := plotter.NewYErrorBars(s)
		labels, labelsErr := plotter.NewLabels(s)
		if err := errors.Join(lineErr, barsErr, labelsErr); err != nil {
			return err
		}

		line.Color = plotutil.Color(i + 2)
		line.Width = 2
		bars.Color = line.Color
		labels.Offset = vg.Point{X: 5, Y: 5}
		p.Add(line, bars, labels)
		p.Legend.Add(s.Name, line)
	}

	target := plotter.NewFunction(func(float64) float64 { return f.Limit })
	target.Dashes = plotutil.Dashes(1)
	p.Add(target)
	p.Legend.Add("target", target)
	p.X.Min = 0
	p.Y.Min = min(p.Y.Min, 0)
	return nil
}
