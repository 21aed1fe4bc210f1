package ledger

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
)

// value is the value of a record, in the form APPLICATION:MILLISECONDS. A debit has the same value as its credit. A
// processor appends :OFFSET:VALUE of the order.
type value string

func (v value) author() string {
	name, _, _ := strings.Cut(string(v), ":")
	return name
}

func (v value) created() time.Time { return time.UnixMilli(number(strings.Split(string(v), ":")[1])) }

// order returns the input from which a processor made the transfer.
func (v value) order() position {
	fields := strings.SplitN(string(v), ":", 4)
	return position{topic: orders, offset: number(fields[2]), value: value(fields[3])}
}

// position identifies a record. It includes the value, because a new leader reuses the offsets of lost records.
type position struct {
	topic  string
	offset int64
	value  value
}

// The kinds of events, and their details.
const (
	acknowledged = "acknowledged" // VALUE
	committed    = "committed"    // VALUE
	canceled     = "canceled"     // VALUE; the producer is about to abort
	consumed     = "consumed"     // TOPIC OFFSET VALUE
	waiting      = "waiting"      // VALUE; the application has reached a closed gate
	released     = "released"     // VALUE; the gate has opened
	failed       = "failed"       // ERROR; the application creates its client again
)

// event is a line of the history, in the form MILLISECONDS APPLICATION KIND DETAILS.
type event struct {
	position
	at      time.Time
	kind    string
	message string
}

func (e event) isProgress() bool {
	return e.kind == acknowledged || e.kind == committed || e.kind == consumed
}

// history maps the name of each application to its events, in order.
type history map[string][]event

func (l *ledger) history(t require.TestingT) history {
	text, err := os.ReadFile(filepath.Join(l.Cluster.Dir, "history"))
	require.NoError(t, err)
	return parseHistory(string(text))
}

func parseHistory(text string) history {
	h := history{}
	for line := range strings.Lines(text) {
		if !strings.HasSuffix(line, "\n") {
			break // the last line is still being written
		}
		fields := strings.Fields(line)
		e := event{at: time.UnixMilli(number(fields[0])), kind: fields[2]}
		switch e.kind {
		case consumed:
			e.position = position{topic: fields[3], offset: number(fields[4]), value: value(fields[5])}
		case failed:
			e.message = strings.Join(fields[3:], " ")
		default:
			e.value = value(fields[3])
		}
		h[fields[1]] = append(h[fields[1]], e)
	}
	return h
}

// number parses a number that one of the test's own programs has written.
func number(text string) int64 { return lo.Must(strconv.ParseInt(text, 10, 64)) }
