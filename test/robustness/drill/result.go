package drill

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The ways in which a drill fails. [Result.Err] wraps one of them, unless the incident could not be set up.
var (
	ErrRecordsLost    = errors.New("acknowledged records were lost")
	ErrEmptied        = errors.New("the advice has emptied all replicas of a partition")
	ErrWrongCount     = errors.New("the report's numbers differ from what show prints")
	ErrWrongOffset    = errors.New("a reader with its own offsets skips records")
	ErrWrongExport    = errors.New("show does not print the export correctly")
	ErrWrongCopy      = errors.New("a copy has not written exactly the committed records")
	ErrWrongForecast  = errors.New("a forecast did not come true")
	ErrFalseHealthy   = errors.New("status exits with 0, but the cluster is not healthy")
	ErrUnreadable     = errors.New("status exits with 0, but surviving records are neither readable nor exported")
	ErrTwoLeaders     = errors.New("two leaders")
	ErrSkipped        = errors.New("a group has skipped records")
	ErrRepeated       = errors.New("a group has read a new record twice")
	ErrIncomplete     = errors.New("a transaction that was open during a failover has committed in part")
	ErrBlocked        = errors.New("read_committed consumers stay blocked")
	ErrAbortedVisible = errors.New("a record of an aborted transaction is visible")
	ErrNotRestored    = errors.New("the configuration differs from the one before the incident")
	ErrBadAdvice      = errors.New("bad advice")
)

// Event is something that a drill exercised. Kind is "cluster", "incident", "operator", "step" or "check".
type Event struct{ Kind, Name string }

// Result is the outcome of one drill.
type Result struct {
	// Err is the first failed check, or nil.
	Err    error
	Events []Event
	// Transcript is a log of the faults, the commands and their output.
	Transcript string
}

// Scenario describes the cluster, the incident and the operator's habits in one line.
func (r Result) Scenario() string {
	var names []string
	for _, e := range r.Events {
		if e.Kind != "step" && e.Kind != "check" && !slices.Contains(names, e.Name) {
			names = append(names, e.Name)
		}
	}
	return strings.Join(names, ", ")
}

// Summary counts the events of many drills.
type Summary map[Event]int

// Add counts the events of a drill.
func (s Summary) Add(r Result) {
	for _, e := range r.Events {
		s[e]++
	}
}

// String returns one line per event, sorted.
func (s Summary) String() string {
	var b strings.Builder
	byKind := func(a, b Event) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name)) }
	for _, e := range slices.SortedFunc(maps.Keys(s), byKind) {
		fmt.Fprintf(&b, "%8d  %-8s  %s\n", s[e], e.Kind, e.Name)
	}
	return b.String()
}
