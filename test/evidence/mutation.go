package evidence

import (
	"fmt"

	"github.com/samber/lo"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/report"
)

// Mutation is the result of mutation testing. Each hook (an edit that the patch makes to Kafka's source) is broken in
// turn, and a test must detect the defect.
type Mutation struct {
	// Patches identifies the unmutated patch for each Kafka version and profile.
	Patches []Patch `json:"patches"`
	// Tests is a digest of the Java tests that ran.
	Tests   string         `json:"tests,omitempty"`
	Results []MutantResult `json:"results"`
}

// Mutant is a defect in one hook, and the test that must detect it.
type Mutant struct {
	Hook    string           `json:"hook"`
	Release string           `json:"release"`
	Profile versions.Profile `json:"profile"`
	// From is replaced with To. If From is empty, the hook is omitted.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
	// Test is a Java test, as Class#method.
	Test string `json:"test"`
}

// MutantOutcome says whether the test detected a mutant.
type MutantOutcome string

// The values of [MutantOutcome].
const (
	Killed   MutantOutcome = "killed"
	Survived MutantOutcome = "survived"
	// Invalid means that something other than an assertion failed, such as the compilation.
	Invalid MutantOutcome = "invalid"
	NotRun  MutantOutcome = "not run"
)

// MutantResult is the outcome of one mutant.
type MutantResult struct {
	Mutant
	Outcome MutantOutcome `json:"outcome"`
	// Origin is empty if the mutant has not run.
	Origin
}

// Name implements [Suite].
func (Mutation) Name() string { return "mutation" }

// Title implements [Suite].
func (Mutation) Title() string { return "Mutation testing" }

// Measured implements [Suite].
func (m Mutation) Measured() []Patch { return m.Patches }

// Origins implements [Suite].
func (m Mutation) Origins() []Origin {
	return lo.FilterMap(m.Results, func(r MutantResult, _ int) (Origin, bool) { return r.Origin, r.Outcome != NotRun })
}

// Reusable returns the results that need not be recorded again, because they come from a clean commit and their patch
// is still in present.
func (m Mutation) Reusable(present []Patch) []MutantResult {
	return lo.Filter(m.Results, func(r MutantResult, _ int) bool {
		return isUnchanged(m.Patches, present, r.Release, r.Profile) && r.Commit.Clean()
	})
}

// Problems implements [Suite].
func (m Mutation) Problems() []string {
	if len(m.Results) == 0 {
		return []string{"no mutant has run"}
	}

	var problems []string
	for _, r := range m.Results {
		if r.Outcome != Killed {
			problems = append(problems,
				fmt.Sprintf("the mutant of `%s` on %s (%s): %s", r.Hook, r.Release, r.Profile, r.Outcome))
		}
	}
	return problems
}

const mutationMethod = `A mutant omits one hook. If other hooks need it to compile, the mutant changes one of its
expressions instead. It is killed if its test passes with the unmodified patch and fails an assertion with the mutant.
Compile and linkage errors do not count. The tests run in process, without a cluster. The result shows that every hook
is tested, not that every branch is.`

func (m Mutation) describe(page *report.Page) {
	outcomes := lo.GroupBy(m.Results, func(r MutantResult) MutantOutcome { return r.Outcome })
	hooks := lo.UniqBy(m.Results, func(r MutantResult) string { return r.Hook })
	page.Textf("**%d of %d mutants killed**, %d not run. "+
		"They cover all %d hooks and replaced classes; a test enforces that.",
		len(outcomes[Killed]), len(m.Results), len(outcomes[NotRun]), len(hooks))
	page.Text(mutationMethod)

	table := report.NewTable("hook", "release", "profile", "mutation", "test", "result", "date (UTC)", "commit")
	for _, r := range m.Results {
		change := "omitted"
		if r.From != "" {
			change = fmt.Sprintf("`%s` → `%s`", r.From, r.To)
		}
		outcome := string(r.Outcome)
		if r.Outcome != Killed {
			outcome = "**" + outcome + "**"
		}
		table.Row(r.Hook, r.Release, r.Profile, change, "`"+r.Test+"`", outcome, r.Date, r.Commit)
	}
	page.Table(table)
}
