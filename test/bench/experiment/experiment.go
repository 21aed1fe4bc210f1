// Package experiment measures observers on real clusters. Each experiment stores its raw data; its page, plot and
// findings are pure functions of that data.
package experiment

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/zstd"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/evidence"
)

// The files in an experiment's directory.
const (
	DataFile = "data.json.zst"
	PageFile = "README.md"
	PlotFile = "plot.svg"
)

// Experiment is one measurement and its evaluation.
type Experiment struct {
	// Name is the argument of the command, and the name of the directory.
	Name  string
	Title string
	// isMinimal is set if the experiment runs with the minimal profile instead of the full one.
	isMinimal bool
	// method describes the setup in Markdown. A run copies it to its [Conditions].
	method string
	// settings holds the configurations under test, which the documentation recommends. A run stores them in Data.Texts.
	// The stored run is stale if the settings have changed since.
	settings map[string]string
	run      func(*session)
	evaluate func(Data) Report
}

// Profile returns the profile of the patch that the experiment runs with.
func (e Experiment) Profile() versions.Profile {
	if e.isMinimal {
		return versions.Minimal
	}
	return versions.Full
}

// All lists the experiments.
var All = []Experiment{
	comparison,
	clients,
	latency,
	fetches,
	failover,
	zoneOutage,
	mirrorMaker,
	exactlyOnce,
	replication,
}

// Find returns the named experiment, or an [errkind.Invalid] error that lists the names.
func Find(name string) (Experiment, error) {
	var names []string
	for _, e := range All {
		if e.Name == name {
			return e, nil
		}
		names = append(names, e.Name)
	}
	return Experiment{}, errkind.Invalid.Errorf("unknown experiment %q: expected %s", name, strings.Join(names, ", "))
}

// Conditions describe what was measured, and where.
type Conditions struct {
	// Method is the experiment's description of its setup at the time of the run, in Markdown.
	Method  string `json:"method"`
	Release string `json:"release"`
	evidence.Origin
	Machine string `json:"machine"`
	Java    string `json:"java"`
	// Profile is empty in runs that are older than this field, which all had the full profile.
	Profile versions.Profile `json:"profile,omitempty"`
	// Jars maps the names of the patched jars to their SHA-256.
	Jars map[string]string `json:"jars"`
}

// Data is the record of one run. Its keys are labels joined by slashes; each experiment defines the units.
type Data struct {
	Conditions
	Samples map[string][]float64 `json:"samples"`
	Texts   map[string]string    `json:"texts"`
}

func (c Conditions) patch() evidence.Patch {
	return evidence.Patch{Release: c.Release, Profile: c.Profile, Jars: c.Jars}
}

func key(labels ...string) string { return strings.Join(labels, "/") }

func (d Data) add(value float64, labels ...string) {
	d.Samples[key(labels...)] = append(d.Samples[key(labels...)], value)
}

func (d Data) samples(labels ...string) []float64 { return d.Samples[key(labels...)] }

// value returns the only sample, or NaN, which fails every comparison.
func (d Data) value(labels ...string) float64 {
	if samples := d.samples(labels...); len(samples) == 1 {
		return samples[0]
	}
	return math.NaN()
}

// Load reads the experiment's data below root. The error wraps [os.ErrNotExist] if there is none.
func (e Experiment) Load(root string) (d Data, err error) {
	file, err := os.Open(filepath.Join(root, e.Name, DataFile))
	if err != nil {
		return d, err
	}
	defer file.Close()
	text, err := zstd.NewReader(file)
	if err != nil {
		return d, err
	}
	defer text.Close()
	if err := json.NewDecoder(text).Decode(&d); err != nil {
		return d, fmt.Errorf("%s: %w", file.Name(), err)
	}
	return d, nil
}

// Store writes the data, page and plot to the experiment's directory below root.
func (r Result) Store(root string) error {
	dir := filepath.Join(root, r.Name)
	text, err := json.Marshal(r.Data)
	if err != nil {
		return err
	}
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	if err != nil {
		return err
	}
	// Write the data first, so that the measurement is not lost if plotting fails.
	if err := evidence.WriteFile(filepath.Join(dir, DataFile), encoder.EncodeAll(text, nil)); err != nil {
		return err
	}
	svg, err := r.Plot()
	if err != nil {
		return err
	}
	if err := evidence.WriteFile(filepath.Join(dir, PlotFile), svg); err != nil {
		return err
	}
	return evidence.WriteFile(filepath.Join(dir, PageFile), []byte(r.Page()))
}
