// Package evidence stores the results of measurements, each with the patch that it measured. A result is a record,
// not a lock: when the patch changes, it stays and is labeled stale; see [Current]. Below a root directory:
//
//	RELEASE-MODE/NAME.events.zst    the history of a run with faults; see [history.History.Archive]
//	RELEASE-MODE/results.json.zst   the plans and outcomes of those runs, by NAME
//	experiments/NAME/data.json.zst  see package experiment
//	mutation.json                   a [Mutation]
//	replaced.yaml                   the failed runs that were replaced or evaluated again
//	throughput.json                 a [Throughput]
//	upstream-tests.json             an [UpstreamTests]
//
// Package inventory generates every Markdown file from these.
package evidence
