package recipe

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/advisory"
)

func (r *Recipe) fixes() []string {
	return lo.FlatMap(r.Patches, func(b Backport, _ int) []string { return b.Fixes })
}

// assess returns the open CVEs, which affect the recipe's Kafka version and are not fixed by a backport. A CVE counts
// as open even if it is on the recipe's accept list.
func (p *Project) assess() advisory.Assessment {
	return p.Advisories.Assess(p.Recipe.target.Release.Version, p.Recipe.fixes())
}

// checkFixes returns an error if the recipe says that a backport fixes a CVE, but the backport does not change any jar.
func (p *Project) checkFixes() error {
	for i, backport := range p.Pipeline.ExtraPatches {
		if len(p.Recipe.Patches[i].Fixes) > 0 && backport.IsSkipped() {
			return p.Recipe.file.at(patchKey(i), errkind.Invalid.Errorf(
				"%s changes only tests and documentation, so it fixes no CVE; add the rest of the fix", backport.Name))
		}
	}
	return nil
}

// Acceptance is an entry in a recipe's accept list. It records that the user accepts a known risk, and does not affect
// any output.
type Acceptance struct {
	// Exactly one of CVE and Release is set. Release is a newer bug-fix version of Kafka that the user has chosen not to
	// upgrade to.
	CVE     string `yaml:"cve"`
	Release string `yaml:"release"`
	Reason  string `yaml:"reason"`
	// Until is the last day on which the acceptance is valid, as YYYY-MM-DD in UTC. Empty means no expiry.
	Until string `yaml:"until"`
}

func acceptanceKey(index int) string { return fmt.Sprintf("accept[%d]", index) }

func (a Acceptance) subject() string { return cmp.Or(a.CVE, a.Release) }

func (a Acceptance) hasExpired() bool {
	return a.Until != "" && a.Until < time.Now().UTC().Format(time.DateOnly)
}

// findAcceptance returns the index of the entry that accepts a CVE or a Kafka version, or -1.
func (r *Recipe) findAcceptance(subject string) int {
	return slices.IndexFunc(r.Accept, func(a Acceptance) bool { return a.subject() == subject })
}

// accepts reports whether the recipe has an unexpired acceptance for a CVE or a Kafka version.
func (r *Recipe) accepts(subject string) bool {
	i := r.findAcceptance(subject)
	return i >= 0 && !r.Accept[i].hasExpired()
}

func (r *Recipe) checkAcceptances() {
	for i, a := range r.Accept {
		key := acceptanceKey(i)
		switch {
		case (a.CVE == "") == (a.Release == ""):
			r.file.failf(key, "expected either the key cve or the key release")
		case a.CVE != "" && !advisory.IsID(a.CVE):
			r.file.failf(key+".cve", "expected an ID such as CVE-2026-33557, found %q", a.CVE)
		case a.Release != "" && !exactVersion.MatchString(a.Release):
			r.file.failf(key+".release", "expected an exact Kafka version such as 4.1.2, found %q", a.Release)
		case r.findAcceptance(a.subject()) != i:
			r.file.failf(key, "%s is accepted twice; remove one entry", a.subject())
		}

		if a.Reason == "" {
			r.file.failf(key+".reason", "missing; say why the risk is acceptable")
		}
		if _, err := time.Parse(time.DateOnly, a.Until); a.Until != "" && err != nil {
			r.file.failf(key+".until", "expected a day as YYYY-MM-DD, found %q", a.Until)
		}
	}
}

// unaccepted returns a finding for each open CVE that the recipe does not accept today.
func (r *Recipe) unaccepted(assessment advisory.Assessment) []Finding {
	var findings []Finding
	for _, open := range assessment.Open {
		if r.accepts(open.ID) {
			continue
		}

		finding := Finding{Kind: OpenAdvisory, Key: "kafka", CVE: open.ID, Release: r.Kafka, NeedsAction: true}
		state := "is neither fixed nor accepted"
		if i := r.findAcceptance(open.ID); i >= 0 {
			finding.Kind = ExpiredAcceptance
			finding.Key = acceptanceKey(i) + ".until"
			state = "was accepted only until " + r.Accept[i].Until
		}

		finding.Line = r.file.line(finding.Key)
		finding.Message = fmt.Sprintf("%s %s: %s (%s)", open.ID, state, open.Summary, open.Source)
		findings = append(findings, finding)
	}
	return findings
}

// Unaccepted counts the open CVEs that the recipe does not accept today.
func (r *Recipe) Unaccepted(assessment advisory.Assessment) int { return len(r.unaccepted(assessment)) }

// AdvisoryHint says what the owner of a recipe can do about an open CVE.
const AdvisoryHint = "For each CVE, upgrade Kafka, list the CVE in a backport's 'fixes', or add it to 'accept' as " +
	"{cve: ID, reason: TEXT, until: YYYY-MM-DD}"

// checkAdvisories enforces 'advisories: error'.
func (p *Project) checkAdvisories() error {
	assessment := p.assess()
	findings := p.Recipe.unaccepted(assessment)
	if p.Recipe.Advisories != "error" || len(findings) == 0 {
		return nil
	}

	var list strings.Builder
	for _, finding := range findings {
		fmt.Fprintf(&list, "  %s\n", finding.Message)
	}
	return p.Recipe.file.at("advisories", errkind.Refused.Errorf(
		"unfixed CVEs in Kafka %s: %s\n%s%s", p.Recipe.Kafka, assessment.Brief(), list.String(), AdvisoryHint))
}
