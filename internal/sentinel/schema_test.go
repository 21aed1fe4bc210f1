package sentinel_test

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// junit describes the elements and attributes that Ant's JUnit task and CI systems agree on; there is no formal
// standard. A testcase has at most one each of skipped, error and failure, in that order.
var junit = map[string]element{
	"testsuites": {
		required: []string{"name", "tests", "failures", "errors", "skipped", "time"},
		children: []string{"testsuite"},
	},
	"testsuite": {
		required: []string{"name", "tests", "failures", "errors", "skipped", "time", "timestamp"},
		children: []string{"testcase"},
	},
	"testcase": {required: []string{"name", "classname", "time"}, children: []string{"skipped", "error", "failure"}},
	"skipped":  {optional: []string{"message", "type"}},
	"error":    {required: []string{"message", "type"}},
	"failure":  {required: []string{"message", "type"}},
}

// element lists the names of an element's attributes and children.
type element struct {
	required []string
	optional []string
	children []string
}

// junitErrors returns the schema violations and the number of each element.
func junitErrors(text []byte) (failure []string, count map[string]int) {
	count = map[string]int{}
	d := xml.NewDecoder(bytes.NewReader(text))
	var stack []string
	for {
		tok, err := d.Token()
		if errors.Is(err, io.EOF) {
			return failure, count
		}
		if err != nil {
			return append(failure, err.Error()), count
		}
		switch e := tok.(type) {
		case xml.StartElement:
			name := e.Name.Local
			rule, known := junit[name]
			allowed := []string{"testsuites"}
			if len(stack) > 0 {
				allowed = junit[stack[len(stack)-1]].children
			}
			if !known || !slices.Contains(allowed, name) {
				failure = append(failure, "element "+name+" in "+strings.Join(stack, "/"))
			}
			var have []string
			for _, a := range e.Attr {
				have = append(have, a.Name.Local)
				if !slices.Contains(rule.required, a.Name.Local) && !slices.Contains(rule.optional, a.Name.Local) {
					failure = append(failure, "attribute "+a.Name.Local+" of "+name)
				}
				numeric := slices.Contains([]string{"tests", "failures", "errors", "time"}, a.Name.Local)
				if _, err := strconv.ParseFloat(a.Value, 64); err != nil && numeric {
					failure = append(failure, a.Name.Local+" of "+name+": "+a.Value)
				}
			}
			for _, want := range rule.required {
				if !slices.Contains(have, want) {
					failure = append(failure, name+" has no "+want)
				}
			}
			count[name]++
			stack = append(stack, name)
		case xml.EndElement:
			stack = stack[:len(stack)-1]
		}
	}
}

func TestJUnitSchema(t *testing.T) {
	text, err := sample().JUnit()
	require.NoError(t, err)
	failure, count := junitErrors(text)
	assert.Empty(t, failure)
	var totals struct {
		Tests    int `xml:"tests,attr"`
		Failures int `xml:"failures,attr"`
		Errors   int `xml:"errors,attr"`
		Skipped  int `xml:"skipped,attr"`
	}
	require.NoError(t, xml.Unmarshal(text, &totals))
	assert.Equal(t, count["testcase"], totals.Tests)
	assert.Equal(t, count["failure"], totals.Failures)
	assert.Equal(t, count["error"], totals.Errors)
	assert.Equal(t, count["skipped"], totals.Skipped)
	assert.Equal(t, 4, count["failure"], "the sample has three drifted targets and one failed verification")
	assert.Equal(t, 2, count["error"])
}

func TestJUnitSchemaRejects(t *testing.T) {
	text, err := sample().JUnit()
	require.NoError(t, err)
	for _, tc := range []struct {
		name string
		old  string
		new  string
	}{
		{name: "an unknown element", old: "testcase", new: "case"},
		{name: "an unknown attribute", old: ` classname="`, new: ` class="`},
		{name: "an element in the wrong place", old: "testsuites", new: "testsuite"},
		{name: "a time that is no number", old: ` time="`, new: ` time="s`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			found, _ := junitErrors(bytes.ReplaceAll(text, []byte(tc.old), []byte(tc.new)))
			assert.NotEmpty(t, found)
		})
	}
}
