package sentinel

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"
)

// cell returns a step's cell in the summary table.
func cell(t Result, s Step) string {
	r, ok := t.Step(s)
	switch {
	case !ok:
		return ""
	case r.Status == Passed:
		return "ok"
	case r.Status == Skipped:
		return "–"
	}
	return strings.ToUpper(string(r.Status))
}

// totalSeconds returns the duration of all steps.
func (r Result) totalSeconds() float64 {
	return lo.SumBy(r.Steps, func(s StepResult) float64 { return s.Seconds })
}

// Text renders the report for a terminal, with one line per target or candidate.
func (r Report) Text() string {
	var b strings.Builder
	line := func(name string, ok bool, what string, seconds float64) {
		mark := "✓"
		if !ok {
			mark = "✗"
		}
		fmt.Fprintf(&b, "%s %-29s %s", mark, name, what)
		if seconds > 0 {
			fmt.Fprintf(&b, " (%.1f s)", seconds)
		}
		b.WriteString("\n")
	}

	printed := map[string]bool{}
	printCauses := func(t Result) {
		if cause := t.cause(); cause != "" && !printed[cause] {
			printed[cause] = true
			b.WriteString(indentLines(cause, "  "))
		}
	}

	for _, t := range r.Targets {
		line(t.Target, t.Status() == Passed, t.summary(), t.totalSeconds())
		printCauses(t)
	}

	for _, c := range r.Candidates {
		line(c.Name, c.Status == Passed, c.Verdict, 0)
		for _, text := range c.fetchErrors() {
			b.WriteString(indentLines(text, "  "))
		}
		for _, t := range c.Targets {
			printCauses(t)
		}
	}
	return b.String()
}

// passedText maps each step to the phrase that a target's summary line shows if the step passed.
var passedText = map[Step]string{
	Check:   "the patch applies",
	Compile: "built",
	Verify:  "verified",
	Outputs: "matches outputs.lock",
	Whole:   "whole modules agree",
}

// summary lists the completed steps, or describes the first failure.
func (r Result) summary() string {
	var list []string
	for _, s := range r.Steps {
		switch {
		case r.isListed(s):
			return fmt.Sprintf("the patch does not apply: %s did not match exactly once",
				english.Plural(len(r.Mismatches), "anchor", ""))
		case s.Status == Skipped:
			list = append(list, s.Detail)
		case s.Status != Passed:
			return fmt.Sprintf("%s failed: %s", s.Step, firstLine(s.Detail))
		case passedText[s.Step] != "":
			list = append(list, passedText[s.Step])
		}
	}
	return strings.Join(list, ", ")
}

// Markdown renders the report for a CI job summary or an issue, with the problems first.
func (r Report) Markdown() []byte {
	var b strings.Builder
	fmt.Fprintf(&b, "# Sentinel: %s\n\n", headline(r.Worst))
	fmt.Fprintf(&b, "observer-patch %s, generation %d, started %s; steps: %s",
		r.Tool, r.Generation, r.Started, stepNames(r.Steps))
	if r.Shard != "" {
		fmt.Fprintf(&b, "; shard %s", r.Shard)
	}

	b.WriteString(".\n")
	if list := r.findings(); len(list) > 0 {
		b.WriteString("\n## Problems\n\n")
		for _, f := range list {
			fmt.Fprintf(&b, "- %s. In %s.\n", f.text, strings.Join(f.targets, ", "))
			b.WriteString(codeBlock(f.cause, "  "))
		}
	}

	if len(r.Candidates) > 0 {
		b.WriteString("\n## Upstream candidates\n")
		for _, c := range r.Candidates {
			c.markdown(&b)
		}
	}

	if names := r.notCompared(); len(names) > 0 {
		fmt.Fprintf(&b, "\n## Not compared with outputs.lock\n\nThe lock has no digests for this patch and JDK: %s. "+
			"That is normal between releases, and for optional targets; `make relock` adds them.\n", strings.Join(names, ", "))
	}
	if len(r.Targets) > 0 {
		fmt.Fprintf(&b, "\n## Targets\n\n%s\n", r.targetTable())
		b.WriteString("\n'–' is a step that did not run: report.json explains why.\n")
	}
	return []byte(b.String())
}

// cause returns what the error of the failed step says after its first line, such as the compiler's messages. It is
// empty for mismatched anchors, which are listed separately.
func (r Result) cause() string {
	s, _ := r.firstFailure()
	if r.isListed(s) {
		return ""
	}
	return restOf(s.Detail)
}

// isListed reports whether [Result.Mismatches] describes all of a step's failure.
func (r Result) isListed(s StepResult) bool {
	return s.Status == Drifted && len(r.Mismatches) > 0 && len(r.Lost) == 0
}

// restOf returns a text without its first line.
func restOf(text string) string {
	_, rest, _ := strings.Cut(text, "\n")
	return strings.TrimRight(rest, "\n")
}

// notCompared returns the targets that passed, but have no usable entry in outputs.lock.
func (r Report) notCompared() []string {
	var names []string
	for _, t := range r.Targets {
		compared, selected := t.Step(Outputs)
		if selected && compared.Status == Skipped && t.Status() == Passed {
			names = append(names, t.Target)
		}
	}
	return names
}

// targetTable returns a Markdown table with a row per target and a column per step.
func (r Report) targetTable() string {
	w := table.NewWriter()
	header := table.Row{"target"}
	for _, s := range r.Steps {
		header = append(header, s)
	}

	w.AppendHeader(header)
	for _, t := range r.Targets {
		row := table.Row{t.Target}
		for _, s := range r.Steps {
			row = append(row, cell(t, s))
		}
		w.AppendRow(row)
	}
	return w.RenderMarkdown()
}

// finding is a problem, in Markdown, with the targets and candidates that it affects.
type finding struct {
	text string
	// cause is the rest of the error, verbatim.
	cause   string
	targets []string
}

// findings groups identical problems across targets.
func (r Report) findings() []finding {
	var out []finding
	add := func(of, text, cause string) {
		i := slices.IndexFunc(out, func(f finding) bool { return f.text == text && f.cause == cause })
		if i < 0 {
			i = len(out)
			out = append(out, finding{text: text, cause: cause})
		}
		if !slices.Contains(out[i].targets, of) {
			out[i].targets = append(out[i].targets, of)
		}
	}

	targets := slices.Clone(r.Targets)
	for _, c := range r.Candidates {
		targets = append(targets, c.Targets...)
		if len(c.Targets) == 0 && c.Status != Passed {
			add(c.Name, escapeText(c.Verdict), "")
		}
	}

	for _, t := range targets {
		for _, m := range t.Mismatches {
			text := fmt.Sprintf("hook %s in %s: %s", m.Hook, m.Path, m.Cause)
			if m.Wanted != "" {
				text += fmt.Sprintf(": expected once, found %d: %q", m.Count, m.Wanted)
			}
			add(t.Target, "`"+m.Pos+"` "+escapeText(text), "")
		}
		for _, s := range t.Steps {
			if s.failed() && !t.isListed(s) {
				add(t.Target, escapeText(string(s.Step)+": "+firstLine(s.Detail)), restOf(s.Detail))
			}
		}
	}
	return out
}

func headline(worst Status) string {
	switch worst {
	case Drifted:
		return "upstream drift detected"
	case IntegrityFailed:
		return "a verification or digest check failed"
	case Failed:
		return "a step failed"
	}
	return "the patch applies"
}

func stepNames(steps []Step) string {
	names := lo.Map(steps, func(s Step, _ int) string { return string(s) })
	return strings.Join(names, ", ")
}

// codeBlock returns text as a fenced Markdown block, or "" if text is empty.
func codeBlock(text, indent string) string {
	if text == "" {
		return ""
	}
	fence := "```"
	for strings.Contains(text, fence) {
		fence += "`"
	}
	return "\n" + indentLines(fence+"text\n"+strings.TrimSuffix(text, "\n")+"\n"+fence, indent)
}

func indentLines(text, indent string) string {
	return indent + strings.ReplaceAll(text, "\n", "\n"+indent) + "\n"
}

// escapeCode sanitizes s for a Markdown code span.
func escapeCode(s string) string { return strings.NewReplacer("\n", " ", "`", "'").Replace(s) }

// escapeText neutralizes HTML, code spans, table separators and @mentions in s.
func escapeText(s string) string {
	return strings.NewReplacer("\n", " ", "<", "&lt;", "|", "\\|", "`", "'", "@", "@\u200b").Replace(s)
}
