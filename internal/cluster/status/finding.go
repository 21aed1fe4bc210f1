package status

import (
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/textutil"
)

// ID identifies a kind of finding. Scripts and alerts rely on it, so it never changes.
type ID string

// Severity is the importance of a finding, or of a report's worst finding.
type Severity string

// The severities. A risk or a note leaves the verdict at OK.
const (
	OK       Severity = "ok"       // only a verdict: all partitions accept writes, and are healthy and protected
	Risk     Severity = "risk"     // a future failure would be worse than necessary
	Note     Severity = "note"     // context for other findings, or a harmless irregularity
	Unknown  Severity = "unknown"  // something could not be read
	Degraded Severity = "degraded" // redundancy is missing
	Failing  Severity = "failing"  // writes fail, or records are lost
)

// Verdicts lists the severities that a report can have, from best to worst.
var Verdicts = []Severity{OK, Unknown, Degraded, Failing}

// Finding is one problem of a cluster. A report has at most one finding for each ID.
type Finding struct {
	ID       ID       `json:"id"`
	Severity Severity `json:"severity"`
	// Nodes, Topics and Partitions list the affected brokers or controllers, topics, and partitions such as "orders-0".
	Nodes      []int32  `json:"nodes,omitempty"`
	Topics     []string `json:"topics,omitempty"`
	Partitions []string `json:"partitions,omitempty"`
	// Summary is a clause for the headline, such as "broker 2 is offline". A degraded or failing finding must set it.
	Summary string `json:"summary,omitempty"`
	// Details are the sentences that 'status' prints.
	Details []string `json:"details,omitempty"`
	// Advice lists the steps that solve the problem. A report omits the steps that must wait for more urgent ones.
	Advice []advice.Step `json:"advice,omitempty"`

	// Title is optional. It replaces the name of the severity in the headline.
	Title  title `json:"-"`
	stage  stage
	blocks restarts
}

// Explain adds a sentence to the details.
func (f *Finding) Explain(format string, args ...any) *Finding {
	f.Details = append(f.Details, fmt.Sprintf(format, args...))
	return f
}

// ExplainRefusal adds the reason why a command that would solve the problem is not advised.
func (f *Finding) ExplainRefusal(step advice.Step, refusal error) *Finding {
	return f.Explain("%s would be refused: %s.", step, refusal)
}

// Advise adds a step to the advice.
func (f *Finding) Advise(kind advice.Kind, targets advice.Targets, forecast advice.Forecast) *Finding {
	f.Advice = append(f.Advice, advice.Step{Kind: kind, Targets: targets, Forecast: forecast})
	return f
}

// explainPartitions adds the partitions and a sentence, in which %s is replaced by their names. It does nothing if no
// partition is given.
func (f *Finding) explainPartitions(names []string, sentence string) *Finding {
	if len(names) > 0 {
		f.Partitions = lo.Union(f.Partitions, names)
		f.Explain(sentence, textutil.JoinFirst(names))
	}
	return f
}

// ifExplained returns the finding, or nil if it has no details.
func ifExplained(f *Finding) *Finding {
	if len(f.Details) == 0 {
		return nil
	}
	return f
}

// aboutPartitions returns a finding with one sentence, in which %s is replaced by the partitions' names. It returns nil
// if no partition is given.
func aboutPartitions(names []string, sentence string) *Finding {
	return ifExplained(new(Finding).explainPartitions(names, sentence))
}

// aboutTopics is like [aboutPartitions], for topics.
func aboutTopics(names []string, sentence string) *Finding {
	if len(names) == 0 {
		return nil
	}
	return (&Finding{Topics: names}).Explain(sentence, textutil.JoinFirst(names))
}

func onBrokers(ids ...int32) advice.Targets { return advice.Targets{Brokers: ids} }

// Findings is a list of findings, with causes before their symptoms.
type Findings []Finding

// IDs returns the IDs of the findings.
func (all Findings) IDs() []ID { return lo.Map(all, func(f Finding, _ int) ID { return f.ID }) }

// With returns the findings that have one of the severities.
func (all Findings) With(severities ...Severity) Findings {
	return lo.Filter(all, func(f Finding, _ int) bool { return slices.Contains(severities, f.Severity) })
}

// WithoutRisks returns the findings about the present state of the cluster.
func (all Findings) WithoutRisks() Findings { return all.With(Note, Unknown, Degraded, Failing) }

// Details returns the sentences of all findings.
func (all Findings) Details() []string {
	return lo.FlatMap(all, func(f Finding, _ int) []string { return f.Details })
}

func (all Findings) has(id ID) bool { return slices.Contains(all.IDs(), id) }

func (all Findings) in(stages ...stage) Findings {
	return lo.Filter(all, func(f Finding, _ int) bool { return slices.Contains(stages, f.stage) })
}

func (all Findings) advice() []advice.Step {
	return lo.FlatMap(all, func(f Finding, _ int) []advice.Step { return f.Advice })
}

func (all Findings) adviceOf(ids ...ID) []advice.Step {
	return lo.Filter(all, func(f Finding, _ int) bool { return slices.Contains(ids, f.ID) }).advice()
}
