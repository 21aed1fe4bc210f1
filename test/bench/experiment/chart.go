package experiment

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/samber/lo"
)

// chart is a grouped bar chart. A value of NaN omits its bar.
type chart struct {
	unit   string
	groups []string
	// series names the bars of each group.
	series []string
	value  func(group, series string) float64
	// label formats the value above a bar. The default rounds to one decimal.
	label func(float64) string
	// relative draws each bar as a percentage of the highest in its group, for groups with different units.
	relative bool
}

func (c chart) height(group string, value float64) float64 {
	if !c.relative || value == 0 {
		return value
	}
	return 100 * value / slices.Max(lo.Map(c.series, func(name string, _ int) float64 { return c.value(group, name) }))
}

// render returns the chart as SVG.
func (c chart) render(title string) ([]byte, error) {
	if c.label == nil {
		c.label = func(value float64) string { return fmt.Sprint(math.Round(10*value) / 10) }
	}

	f := figure{Title: title, YUnit: c.unit, Groups: c.groups}
	for _, name := range c.series {
		bars := figureSeries{Name: name}
		for x, group := range c.groups {
			if value := c.value(group, name); !math.IsNaN(value) {
				bars.Points = append(bars.Points, figurePoint{Label: c.label(value), X: float64(x), Y: c.height(group, value)})
			}
		}
		f.Series = append(f.Series, bars)
	}
	return f.draw()
}

// curves is a line chart whose points have labels and vertical error bars.
type curves struct {
	xUnit, yUnit string
	names        []string
	points       map[string][]point
	// limit is drawn as a dashed horizontal line.
	limit float64
}

type point struct {
	label string
	x, y  float64
	// low and high are the ends of the error bar.
	low, high float64
}

func (c curves) render(title string) ([]byte, error) {
	f := figure{Title: title, XUnit: c.xUnit, YUnit: c.yUnit, Limit: c.limit}
	for _, name := range c.names {
		line := figureSeries{Name: name}
		for _, p := range c.points[name] {
			line.Points = append(line.Points, figurePoint{Label: p.label, X: p.x, Y: p.y, Low: p.low, High: p.high})
		}
		f.Series = append(f.Series, line)
	}
	return f.draw()
}

// figure is the input of ci/tools/plot, which documents the fields.
type figure struct {
	Title, XUnit, YUnit string
	Groups              []string
	Series              []figureSeries
	Limit               float64
}

type figureSeries struct {
	Name   string
	Points []figurePoint
}

type figurePoint struct {
	Label           string
	X, Y, Low, High float64
}

// draw returns the figure as SVG. It needs Go on PATH, and a working directory in the repository.
func (f figure) draw() ([]byte, error) {
	input, err := json.Marshal(f)
	if err != nil {
		return nil, err
	}
	modFile, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return nil, fmt.Errorf("find the repository: %w", err)
	}

	var stderr bytes.Buffer
	plot := exec.Command("go", "run", "./plot")
	plot.Dir = filepath.Join(filepath.Dir(string(modFile)), "ci", "tools")
	plot.Stdin = bytes.NewReader(input)
	plot.Stderr = &stderr
	svg, err := plot.Output()
	if err != nil {
		return nil, fmt.Errorf("run ci/tools/plot: %w\n%s", err, &stderr)
	}
	return svg, nil
}
