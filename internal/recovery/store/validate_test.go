package store_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
)

// A note is state that the tool stores in the cluster's configuration. Anybody with ALTER_CONFIGS on the cluster can
// write a note, and an administrator's command then acts on it, so invalid notes must be rejected. In the JSON,
// "topics" encodes the ID of one topic, and "#0" refers to that topic.
func TestUntrustedNotes(t *testing.T) {
	recovery := func(fields string) map[string]string {
		return map[string]string{"observer.note.recovery.0": `v1:{"topics":"AAAAAAAA",` + fields + `}`}
	}
	running := func(fields string) map[string]string {
		return recovery(`"phase":"electing","running":{` + fields + `}`)
	}
	rollback := func(fields string) map[string]string {
		return recovery(`"temporaryOverrides":{"assignments":[{"key":{"topic":"#0"},` + fields + `}]}`)
	}
	report := func(fields string) map[string]string {
		return map[string]string{"observer.note.report.0": "v1:{" + fields + "}"}
	}

	tests := []struct {
		name string
		note map[string]string
		want string
	}{
		{name: "a newer field", note: recovery(`"future":1`), want: "newer observerctl"},
		{name: "a newer phase", note: recovery(`"phase":"future"`), want: "newer observerctl"},
		{name: "an election without its command", note: recovery(`"phase":"electing"`), want: "contradicts"},
		{name: "a topic without an ID", note: recovery(`"truncationOffsets":{"orders":{"0":1}}`), want: "no ID"},
		{name: "a reference beyond the topics", note: recovery(`"truncationOffsets":{"#1":{"0":1}}`), want: "no ID"},
		{name: "a negative offset", note: recovery(`"rewinds":{"offsets":{"#0":{"0":-2}}}`), want: "-2 is not an offset"},
		{name: "an epoch beyond 32 bits", note: recovery(`"epochs":{"#0":{"0":2147483648}}`), want: "not a leader epoch"},
		{name: "a negative broker", note: recovery(`"brokers":[-1]`), want: "-1 is not the number"},
		{name: "a removal of replicas", note: rollback(`"original":[1],"temporary":[1,2]`), want: "would remove replicas"},
		{name: "a repeated replica", note: rollback(`"original":[1,1],"temporary":[1]`), want: "repeats a broker"},
		{name: "a lower min ISR", note: recovery(`"minIsr":[{"topic":"#0","original":1,"lowered":2}]`), want: "from 1 to 2"},
		{
			name: "a setting that recoveries never change",
			note: recovery(`"temporaryOverrides":{"config":[{"key":"log.retention.ms","original":"1"}]}`),
			want: "no recovery changes",
		},
		{
			name: "a rollback that would disable the lag limit",
			note: recovery(`"maxLag":[{"key":"observer.max.lag.ms","temporary":"5000"}]`),
			want: "active lag limit",
		},
		{name: "a relative path", note: recovery(`"exports":[{"dir":"../etc"}]`), want: "absolute path"},
		{
			name: "an escape sequence",
			note: recovery(`"exports":[{"dir":"/a","host":"\u001b[2J"}]`),
			want: "control character",
		},
		{name: "a flag in the advice", note: running(`"selection":["--fenced"]`), want: "taken for a flag"},
		{name: "a path as a topic", note: report(`"inDoubt":[{"topic":"../a"}]`), want: "not a topic name"},
		{name: "a negative resume offset", note: report(`"resumeOffsets":{"a":{"0":-1}}`), want: "not an offset"},
		{
			name: "a range that ends before it begins",
			note: report(`"exports":[{"dir":"/a","partitions":[{"topic":"a","from":5,"until":4}]}]`),
			want: "not an offset",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := store.NewReport(&kafka.Snapshot{Observers: kafka.ParseObservers(test.note, false)})

			require.ErrorAs(t, err, new(*kafka.NoteError))
			require.ErrorContains(t, err, test.want)
		})
	}
}

func FuzzNotes(f *testing.F) {
	f.Add(`v1:{"truncationOffsets":{"#0":{"0":1}},"topics":"AAAAAAAA"}`)
	f.Add(`v1:{"exports":[{"dir":"/a","partitions":[{"topic":"a"}]}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		for _, name := range []string{kafka.RecoveryNote, "report", state.SettledNote} {
			s := &kafka.Snapshot{Observers: kafka.ParseObservers(map[string]string{kafka.NotePrefix + name + ".0": text}, false)}
			_, assessErr := state.Assess(s)
			_, reportErr := store.NewReport(s)
			for _, err := range []error{assessErr, reportErr} {
				if err != nil {
					require.ErrorAs(t, err, new(*kafka.NoteError))
				}
			}
		}
	})
}
