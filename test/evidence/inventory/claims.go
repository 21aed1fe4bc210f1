package inventory

import (
	"cmp"
	_ "embed"
	"fmt"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/report"
	"observer-patch/test/robustness/check"
	"observer-patch/test/robustness/scenario"
)

// claim is a row of a table of guarantees on the index page. It links a guarantee to the scenario that demonstrates it.
type claim struct {
	// text states the guarantee. It must not promise more than the scenario checks.
	text     string
	scenario string
	// figure selects the value to show. It is either the name of a measurement, or a prefix of the name of a rule, in
	// which case the rule's detail text is shown.
	figure string
}

// guarantees is a section of the index page. It quotes only the runs of its own profile.
type guarantees struct {
	profile versions.Profile
	heading string
	// statement precedes the table. It is Markdown, and may be empty.
	statement string
	claims    []claim
}

// Guarantee says in Markdown what the truncation guard ensures. The README quotes it too.
//
//go:embed guarantee.md
var Guarantee string

var allGuarantees = []guarantees{
	{
		profile:   versions.Minimal,
		heading:   "What the default profile guarantees",
		statement: Guarantee,
		claims:    minimalClaims,
	},
	{profile: versions.Full, heading: "What the full profile guarantees", claims: fullClaims},
}

var minimalClaims = []claim{
	{
		text:     "`acks=all` does not wait for an observer: writes continue when it is killed (longest pause)",
		scenario: "S3",
		figure:   "longest pause of writes after: kill -9",
	},
	{
		text:     "When a leader is killed, another in-sync replica leads, and no acknowledged record is lost",
		scenario: "S1",
		figure:   check.NoLoss,
	},
	{
		text:     "An observer that is far behind joins the ISR only after it has caught up",
		scenario: "S5",
		figure:   "it is in the ISR only with everything",
	},
	{
		text:     "Under random faults, `watch` restores writes by promotion, and no acknowledged record is lost",
		scenario: scenario.WatchSoak,
		figure:   check.NoLoss,
	},
	{
		text:     "Topics that Kafka places during those faults get an observer, and keep their number of full replicas",
		scenario: scenario.WatchSoak,
		figure:   "every topic ends with its full replicas",
	},
	{
		text:     "If only an observer that is behind survives, there is no leader until an operator elects it",
		scenario: "S4",
		figure:   "no leader until an operator decides",
	},
	{
		text:     "That election loses only the records that the observer had not copied",
		scenario: "S4",
		figure:   "no more acknowledged records are lost",
	},
	{
		text:     "A new controller knows the observers at once, and keeps them out of the ISR of a new topic",
		scenario: "S8",
		figure:   "a topic starts without the observer",
	},
	{
		text:     "A damaged `observer.ids` file does not promote an observer",
		scenario: "S7",
		figure:   "the observer stays an observer",
	},
}

var fullClaims = []claim{
	{
		text:     "`acks=all` does not wait for an observer 100 ms away, but would for a full member",
		scenario: "S22",
		figure:   "acks=all does not wait",
	},
	{
		text: "A power loss in all in-sync zones does not destroy the observer's copy, " +
			"and the runbook brings every record back if nobody has written since",
		scenario: "S18",
		figure:   check.NoLoss,
	},
	{
		text:     "Neither does the replaced disk of the last in-sync broker",
		scenario: "S18-disk",
		figure:   check.NoLoss,
	},
	{
		text: "After kill -9 in a cluster with few partitions, automatic promotion restores writes within 2 s of the ISR " +
			"shrink; failure detection comes on top",
		scenario: "S17",
		figure:   scenario.LongestRecovery,
	},
	{
		text:     "With 3,000 partitions it also restores writes; no time limit is checked",
		scenario: "S26",
		figure:   scenario.LongestRecovery,
	},
	{
		text:     "Writes continue while the observer's zone is cut off (longest pause)",
		scenario: "S14",
		figure:   "longest pause of writes after: cut link",
	},
	{
		text:     "Reassignments with observers complete, and the ISR always has a full member",
		scenario: "S9",
		figure:   "the ISR always has a full member",
	},
	{
		text:     "A rolling upgrade from stock jars and back loses nothing",
		scenario: "S13",
		figure:   check.NoLoss,
	},
	{
		text: "After the loss of a region whose records had been replicated, " +
			"transactions continue in the region of the observers",
		scenario: "S20",
		figure:   "transactions with the same id",
	},
	{
		text:     "Consumer groups resume there at their committed offsets",
		scenario: "S20",
		figure:   "the group resumes",
	},
	{
		text:     "The replicas of a returning site truncate in place, and are not copied again",
		scenario: "S32",
		figure:   scenario.SegmentsKept,
	},
	{
		text:     "Under a lease, a producer that reaches both sites moves within 30 s of the failover (franz-go)",
		scenario: "S33",
		figure:   scenario.ClientMoved,
	},
}

// render adds the section to the page, with a row for each claim whose scenario has run. It fails if a passed run does
// not contain the claim's figure.
func (g guarantees) render(page *report.Page, all Runs) error {
	ofProfile := lo.Filter(all, func(r Run, _ int) bool { return cmp.Or(r.Plan.Profile, versions.Full) == g.profile })
	table := report.NewTable("guarantee", "measured", "run")
	var quoted Runs
	for _, c := range g.claims {
		own := ofProfile.OfScenario(c.scenario).Latest()
		if len(own) == 0 {
			continue
		}
		worst := c.worst(own)
		figure := worst.figure(c.figure)
		if !worst.passed() {
			figure = "**not shown: " + worst.Outcome.Verdict + "**"
		}
		if figure == "" {
			return fmt.Errorf("%s has nothing that begins with %q, the figure for: %s", worst.Path, c.figure, c.text)
		}
		table.Row(c.text, figure, worst.title())
		quoted = append(quoted, own...)
	}

	page.Heading(2, "%s", g.heading)
	page.Text(strings.TrimSpace(g.statement))
	page.Text(quoted.Staleness().Notice())
	page.Table(table)
	return nil
}

// worst returns the first run that did not pass, or else the slowest run. In a tie, the newest Kafka version wins. runs
// must be nonempty and sorted by Kafka version.
func (c claim) worst(runs Runs) Run {
	worst := runs[0]
	for _, r := range runs {
		if !r.passed() {
			return r
		}
		if r.Duration(c.figure) >= worst.Duration(c.figure) {
			worst = r
		}
	}
	return worst
}
