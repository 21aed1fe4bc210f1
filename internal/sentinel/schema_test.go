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
var junit = map[string]struct{ required, optional, children []string }{
	"testsuites": {[]string{"name", "tests", "failures", "errors", "skipped", "time"}, nil, []string{"testsuite"}},
	"testsuite": {
		[]string{"name", "tests", "failures", "errors", "skipped", "time", "timestamp"}, nil, []string{"testcase"},
	},
	"testcase": {[]string{"name", "classname", "time"}, nil, []string{"skipped", "error", "failure"}},
	"skipped":  {nil, []string{"message", "type"}, nil},
	"error":    {[]string{"message", "type"}, nil, nil},
	"failure":  {[]string{"message", "type"}, nil, nil},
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
			if !known || len(stack) == 0 != (name == "testsuites") ||
				len(stack) > 0 && !slices.Contains(junit[stack[len(stack)-1]].children, name) {
				failure = append(failure, "element "+name+" in "+strings.Join(stack, "/"))
			}
			var have []string
			for _, a := range e.Attr {
				have = append(have, a.Name.Local)
				if !slices.Contains(rule.required, a.Name.Local) && !slices.Contains(rule.optional, a.Name.Local) {
					failure = append(failure, "attribute "+a.Name.Local+" of "+name)
				}
				if _, err := strconv.ParseFloat(a.Value, 64); err != nil &&
					slices.Contains([]string{"tests", "failures", "errors", "time"}, a.Name.Local) {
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
	assert.Equal(t, []int{
		count["testcase"], count["failure"], count["error"], count["skipped"],
	}, []int{totals.Tests, totals.Failures, totals.Errors, totals.Skipped})
	assert.Equal(t, 4, count["failure"], "three times drift, one proof")
	assert.Equal(t, 2, count["error"])
	for _, c := range [][2]string{{"<testcase", "<case"}, {` classname="`, ` class="`}, {"<failure", "<fail"}} {
		bad := strings.Replace(strings.ReplaceAll(string(text), strings.Replace(c[0], "<", "</", 1)+">",
			strings.Replace(c[1], "<", "</", 1)+">"), c[0], c[1], 1)
		found, _ := junitErrors([]byte(bad))
		assert.NotEmpty(t, found, "the schema must reject: %v", c)
	}
}
