package sentinel

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"strings"
)

// junitSuites is the root of a JUnit XML report, in the format of Ant's JUnit task.
type junitSuites struct {
	XMLName xml.Name `xml:"testsuites"`
	junitCounts
	Suites []junitSuite `xml:"testsuite"`
}

type junitSuite struct {
	junitCounts
	Timestamp string      `xml:"timestamp,attr"`
	Cases     []junitCase `xml:"testcase"`
}

// junitCounts holds the attributes shared by testsuite and testsuites.
type junitCounts struct {
	Name     string  `xml:"name,attr"`
	Tests    int     `xml:"tests,attr"`
	Failures int     `xml:"failures,attr"`
	Errors   int     `xml:"errors,attr"`
	Skipped  int     `xml:"skipped,attr"`
	Time     seconds `xml:"time,attr"`
}

type junitCase struct {
	Name    string        `xml:"name,attr"`
	Class   string        `xml:"classname,attr"`
	Time    seconds       `xml:"time,attr"`
	Skipped *junitMessage `xml:"skipped,omitempty"`
	Error   *junitMessage `xml:"error,omitempty"`
	Failure *junitMessage `xml:"failure,omitempty"`
}

type junitMessage struct {
	Message string `xml:"message,attr"`
	Type    string `xml:"type,attr,omitempty"`
	Text    string `xml:",chardata"`
}

// JUnit renders the report as JUnit XML, with one suite per target and one case per step. [Drifted] and
// [IntegrityFailed] map to failures, and [Failed] to errors.
func (r Report) JUnit() ([]byte, error) {
	all := junitSuites{junitCounts: junitCounts{Name: "observer-patch sentinel"}}
	for _, t := range r.Targets {
		all.add(t, t.Target, r.Started)
	}

	for _, c := range r.Candidates {
		for _, t := range c.Targets {
			all.add(t, c.Name+" "+t.Target, r.Started)
		}
		if len(c.Targets) == 0 || c.Error != "" {
			step := StepResult{Step: Source, Status: c.Status, Detail: cmp.Or(c.Error, c.Verdict)}
			all.add(Result{Steps: []StepResult{step}}, c.Name, r.Started)
		}
	}

	text, err := xml.MarshalIndent(all, "", "  ")
	return append([]byte(xml.Header), append(text, '\n')...), err
}

func (a *junitSuites) add(t Result, name, started string) {
	s := junitSuite{
		junitCounts: junitCounts{Name: name, Tests: len(t.Steps), Time: seconds(t.totalSeconds())},
		Timestamp:   strings.TrimSuffix(started, "Z"),
	}

	for _, step := range t.Steps {
		c := junitCase{Name: string(step.Step), Class: name, Time: seconds(step.Seconds)}
		m := &junitMessage{Message: firstLine(step.Detail), Type: string(step.Status), Text: step.Detail}
		switch step.Status {
		case Passed:
		case Skipped:
			s.Skipped++
			c.Skipped = &junitMessage{Message: step.Detail}
		case Failed:
			s.Errors++
			c.Error = m
		default:
			s.Failures++
			c.Failure = m
		}
		s.Cases = append(s.Cases, c)
	}

	a.Tests += s.Tests
	a.Failures += s.Failures
	a.Errors += s.Errors
	a.Skipped += s.Skipped
	a.Time += s.Time
	a.Suites = append(a.Suites, s)
}

// seconds is a duration that is marshaled with three decimals.
type seconds float64

// MarshalText implements encoding.TextMarshaler.
func (s seconds) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%.3f", float64(s)), nil }
