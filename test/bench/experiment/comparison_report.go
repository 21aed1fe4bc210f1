// This file turns the samples of the comparison between an observer and MirrorMaker 2 into tables and claims.

package experiment

import (
	"slices"
	"time"

	"github.com/samber/lo"
	"gonum.org/v1/gonum/floats"

	"observer-patch/test/framework/report"
)

const (
	cpuShare = 0.5
	// applicationsLimit is the target for the time from the cut until an application works, in seconds.
	applicationsLimit = 15
)

// comparisonData reads the samples of the comparison.
type comparisonData struct{ Data }

func (d comparisonData) lag(p float64, link, replicator string) float64 {
	return quantile(p, d.samples(link, replicator, "lag"))
}

// addedCPU returns, for each trial, the milliseconds per MB that a replicator adds in the given sites.
func (d comparisonData) addedCPU(link, replicator string, sites ...string) []float64 {
	added := make([]float64, len(d.samples(link, replicator, "cpu", "west")))
	for _, site := range sites {
		floats.Add(added, d.samples(link, replicator, "cpu", site))
		floats.Sub(added, d.samples(link, unreplicated, "cpu", site))
	}
	return added
}

func (d comparisonData) totalCPU(link, replicator string) []float64 {
	return d.addedCPU(link, replicator, "east", "west")
}

// untilWorking returns, for each trial, the seconds until an application both writes and reads.
func (d comparisonData) untilWorking(profile, replicator string) []float64 {
	reading := d.samples(profile, replicator, "group")
	return lo.Map(d.samples(profile, replicator, "producer"), func(writing float64, trial int) float64 {
		return max(writing, reading[trial])
	})
}

// inAllProfiles returns the site loss samples of all timeout profiles together.
func (d comparisonData) inAllProfiles(replicator, name string) []float64 {
	return lo.FlatMap(lossProfiles, func(p profile, _ int) []float64 { return d.samples(p.name, replicator, name) })
}

func halfOf(rtt time.Duration) float64 { return rtt.Seconds() * 500 }

func evaluateComparison(data Data) Report {
	d := comparisonData{data}
	r := Report{Table: d.summaryTable(), chart: d.summaryChart()}
	d.evaluateCopying(&r)
	d.evaluateAgainstFollower(&r)
	d.evaluateSiteLoss(&r)

	r.notes = []string{
		"All brokers: `" + d.Texts["brokers"] + "`",
		"The applications' producers: `" + d.Texts["producers"] + "`",
		"MirrorMaker: `" + d.Texts[viaMirror] + "`",
		"The profile for brokers and controllers: `" + d.Texts[key(recommended, "broker")] + "`",
		"The profile for both applications: `" + d.Texts[key(recommended, "clients")] + "`",
	}
	return r
}

func (d comparisonData) evaluateCopying(r *Report) {
	table := report.NewTable("round trip", "replicator", "half a round trip (ms)", "lag p50 (ms)", "lag p99 (ms)",
		"CPU added in east (ms per MB)", "in west", "in both")
	r.FurtherTables = append(r.FurtherTables, table)

	for _, rtt := range roundTrips {
		link := rtt.String()
		for _, via := range replicators {
			table.Row(link, via, halfOf(rtt), decimals(1, d.lag(0.5, link, via)), decimals(1, d.lag(0.99, link, via)),
				spread(0, d.addedCPU(link, via, "east")), spread(0, d.addedCPU(link, via, "west")),
				spread(0, d.totalCPU(link, via)))
		}

		const resolution = 1
		shortest := min(d.lag(0.5, link, viaObserver), d.lag(0.5, link, viaMirror))
		r.invariant(shortest >= halfOf(rtt)-resolution, "%s: no median lag is below half the round trip", link)

		// The trials are noisy, so the result is conclusive only if every pair of trials gives the same answer.
		own := d.totalCPU(link, viaObserver)
		other := d.totalCPU(link, viaMirror)
		r.targetWithin(quantile(0, own)-cpuShare*quantile(1, other), max(quantile(1, own), 0)-cpuShare*quantile(0, other), 0,
			"%s: in both sites together, the observer adds at most %v of the CPU time that MirrorMaker adds; "+
				"measured: %s against %s ms per MB", link, cpuShare, spread(0, own), spread(0, other))
	}
}

func (d comparisonData) evaluateSiteLoss(r *Report) {
	loss := report.NewTable("settings", "replicator", "cut until writes work (s)", "until reads work (s)",
		"records lost", "duplicated", "skipped by the group", "skipped by a reader with its own offsets")
	r.FurtherTables = append(r.FurtherTables, loss, d.failbackTable())

	for _, p := range lossProfiles {
		for _, via := range replicators {
			figure := func(name string) string { return spread(1, d.samples(p.name, via, name)) }
			count := func(name string) string { return spread(0, d.samples(p.name, via, name)) }
			loss.Row(p.name, via+", "+p.fencing(via), figure("producer"), figure("group"),
				count("lost"), count("duplicated"), count("skipped by the group"), count("skipped by the reader"))
		}
	}

	r.invariant(lo.EveryBy(failbacks, d.isFailbackComplete), "every failback has sent the new records across the link")

	r.Invariants = append(r.Invariants, d.someTrialHadLoss(recommendedProfile))
	r.Targets = append(r.Targets, d.someTrialHadLoss(defaultProfile))
	r.invariant(quantile(1, d.inAllProfiles(viaObserver, "skipped by the group")) == 0,
		"with the observer, the group skips no record")

	slowest := quantile(1, d.untilWorking(recommended, viaObserver))
	r.target(slowest <= applicationsLimit,
		"with the profile and under a lease, applications work within %d s of the cut; slowest trial: %.1f s",
		applicationsLimit, slowest)

	own, other := d.samples(recommended, viaObserver, "duplicated"), d.samples(recommended, viaMirror, "duplicated")
	r.target(quantile(0.5, own) <= quantile(0.5, other),
		"with the profile, the group reads no more duplicates than with MirrorMaker; "+
			"measured: %s against %s", spread(0, own), spread(0, other))
}

// fencing describes what keeps east from accepting writes after the failover.
func (p profile) fencing(replicator string) string {
	switch {
	case replicator == viaMirror:
		return "no fencing"
	case p.crashes:
		return "`--fenced`"
	}
	return "lease of " + p.lease.String() // a run with another lease is labeled as stale
}

// someTrialHadLoss returns the claim that at least one trial lost records. That depends on timing, because the network
// must be cut between an acknowledgment and the observer's next fetch.
func (d comparisonData) someTrialHadLoss(p profile) Claim {
	return Claim{
		Text: p.name + ": in some trial, the observer lacked acknowledged records, " +
			"without which its counts of skipped records prove nothing",
		Holds: quantile(1, d.samples(p.name, viaObserver, "lost")) > 0,
	}
}

func (d comparisonData) failbackTable() *report.Table {
	table := report.NewTable("settings", "failback with", "written in west (MB)", "transferred (MB)", "time (s)",
		"longest pause of writes (s)", "of reads (s)")
	for _, p := range lossProfiles {
		for _, way := range failbacks {
			figure := func(name string) string { return spread(1, d.samples(p.name, way, name)) }
			table.Row(p.name, way, figure("new MB"), figure("failback MB"), figure("failback"),
				figure("pause of writes"), figure("pause of reads"))
		}
	}
	return table
}

// isFailbackComplete reports whether every trial of a failback has sent at least the new records across the link.
func (d comparisonData) isFailbackComplete(way string) bool {
	written := d.inAllProfiles(way, "new MB")
	transferred := d.inAllProfiles(way, "failback MB")
	covers := func(transferred, written float64) bool { return transferred >= written && written > 0 }
	return len(written) >= comparisonTrials*len(lossProfiles) && slices.EqualFunc(transferred, written, covers)
}
