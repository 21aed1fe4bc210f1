package evidence

import (
	"fmt"

	"gonum.org/v1/gonum/stat/distuv"

	"observer-patch/test/bench/paired"
	"observer-patch/test/framework/report"
)

// Throughput compares the producer throughput of patched and stock brokers.
type Throughput struct {
	Patch Patch `json:"patch"`
	Origin
	CPUs int `json:"cpus"`
	// Restarts is how often the cluster was started. Each start yields one pair of measurements per result.
	Restarts int                `json:"restarts"`
	Results  []ThroughputResult `json:"results"`
}

// MinRestarts is the minimum [Throughput.Restarts] of a complete run. An interrupted run stores a partial result.
const MinRestarts = 12

// ThroughputResult is the comparison under one configuration of the cluster.
type ThroughputResult struct {
	Name string `json:"name"`
	// Ratio is the throughput of the patched brokers relative to the stock ones.
	Ratio   paired.Ratio `json:"ratio"`
	Profile Profile      `json:"profile"`
}

// Profile counts the execution samples of Java Flight Recorder, in total and in patched lines.
type Profile struct {
	Samples int `json:"samples"`
	Patched int `json:"patched"`
}

// String returns the patch's share of the samples, and its 95 % Clopper-Pearson upper bound.
func (p Profile) String() string {
	share := float64(p.Patched) / float64(p.Samples)
	bound := distuv.Beta{Alpha: float64(p.Patched + 1), Beta: float64(p.Samples - p.Patched)}.Quantile(0.95)
	return fmt.Sprintf("%.2f %%, at most %.2f %% (%d of %d samples)", 100*share, 100*bound, p.Patched, p.Samples)
}

// Name implements [Suite].
func (Throughput) Name() string { return "throughput" }

// Title implements [Suite].
func (Throughput) Title() string { return "Producer throughput" }

// Measured implements [Suite].
func (t Throughput) Measured() []Patch { return []Patch{t.Patch} }

// Origins implements [Suite].
func (t Throughput) Origins() []Origin { return []Origin{t.Origin} }

// Problems implements [Suite]. It reports only an incomplete run, because no minimum throughput is required.
func (t Throughput) Problems() []string {
	if len(t.Results) == 0 {
		return []string{"nothing was compared"}
	}
	if t.Restarts < MinRestarts {
		return []string{fmt.Sprintf("the run ended after %d of at least %d restarts", t.Restarts, MinRestarts)}
	}
	return nil
}

const throughputMethod = `Measured on %s (commit %s) with Kafka %s and %d CPUs.
Load alternates between three patched and three stock brokers of one cluster, over %d restarts. acks=all, 1,000-byte
records, three partitions, replication factor 3.

Throughput captures every effect of the patch, but varies by a few percent between restarts. The profile gives the
share of Java execution samples in added lines and their callees, and in changed lines. Few samples fall there, and
garbage collection and native code are not sampled, so it does not establish the CPU overhead. Bounds are at 95%%
confidence. The observer hosts no replica of the measured topics.`

func (t Throughput) describe(page *report.Page) {
	page.Textf(throughputMethod, t.Date, t.Commit, t.Patch.Release, t.CPUs, t.Restarts)
	table := report.NewTable("cluster", "throughput, relative to stock", "samples in the patch")
	for _, r := range t.Results {
		table.Row(r.Name, r.Ratio, r.Profile)
	}
	page.Table(table)
	page.Textf("Runs differ from each other, so also see the %s.",
		report.Link("earlier ones", "README.md#missed-targets-and-failed-runs"))
}
