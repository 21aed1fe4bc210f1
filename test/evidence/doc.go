// Package evidence stores the results of fault injection runs, experiments and long tests.
//
// A run is one execution of a fault injection scenario. It consists of a plan (its parameters), a history (the recorded
// events), and an outcome, which is computed from the history. Every result records which patch it measured. When the
// patch changes, the result is kept and labeled stale; see [Current].
//
// An evidence directory contains these files:
//
//	VERSION-MODE/NAME.events.zst    the history of a run with faults; see [history.History.Archive]
//	VERSION-MODE/results.json.zst   the plans and outcomes of those runs, by NAME
//	experiments/NAME/data.json.zst  see package experiment
//	mutation.json                   a [Mutation]
//	throughput.json                 a [Throughput]
//	upstream-tests.json             an [UpstreamTests]
//
// Package inventory generates every Markdown file from these files.
package evidence
