package failover

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework"
)

// applications controls the Java producers and consumers of one site, which run in testdata/Applications.java. It sends
// them commands and reads their events through files.
type applications struct {
	f           framework.Fixture
	commandFile string
	eventFile   string
	commands    []string
}

// The kinds of events.
const (
	acknowledged = "acknowledged"
	consumed     = "consumed"
	committed    = "committed"
	rejected     = "rejected"
	failed       = "failed"
	done         = "done"
)

type event struct {
	at    time.Time
	kind  string
	name  string
	value string
}

// startApplications runs the Java clients of a Kafka version in the same site as broker.
func startApplications(f framework.Fixture, version, site string, broker int32) *applications {
	a := &applications{f: f, commandFile: f.File(site+".commands", ""), eventFile: f.File(site+".events", "")}
	source := framework.RepositoryPath(f, "test/e2e/failover/testdata/Applications.java")
	kill, err := f.Cluster.StartClientBeside(broker, filepath.Join(f.Cluster.Dir, site+".log"),
		framework.Stock(f, version).Stock, source, f.Bootstrap(), a.commandFile, a.eventFile)
	require.NoError(f, err)
	f.Cleanup(kill)
	return a
}

// do sends a command, and waits until it has finished.
func (a *applications) do(words ...string) {
	a.f.Helper()
	a.commands = append(a.commands, strings.Join(words, " ")+"\n")
	require.NoError(a.f, os.WriteFile(a.commandFile, []byte(strings.Join(a.commands, "")), 0o600))
	a.f.Await(fmt.Sprint(words), func(t *assert.CollectT) {
		require.Len(t, a.events(t, done, "command"), len(a.commands))
	})
	a.requireNoFailure()
}

// transact writes one record in a transaction, and commits it.
func (a *applications) transact(id, topic, value string) {
	a.f.Helper()
	a.do("begin", id, topic, value)
	a.do("commit", id)
}

// events returns the events of one kind from the named application, in order. An empty name selects all applications.
func (a *applications) events(t require.TestingT, kind, name string) []event {
	text, err := os.ReadFile(a.eventFile)
	require.NoError(t, err)
	var events []event
	for line := range strings.Lines(string(text)) {
		if !strings.HasSuffix(line, "\n") {
			break // the last line is still being written
		}
		var e event
		var milliseconds int64
		_, err := fmt.Sscan(line, &milliseconds, &e.kind, &e.name, &e.value)
		require.NoError(t, err, line)
		e.at = time.UnixMilli(milliseconds)
		if e.kind == kind && (name == "" || e.name == name) {
			events = append(events, e)
		}
	}
	return events
}

func (a *applications) values(t require.TestingT, kind, name string) []string {
	return lo.Map(a.events(t, kind, name), func(e event, _ int) string { return e.value })
}

// awaitMore waits for count further events.
func (a *applications) awaitMore(kind, name string, count int) {
	a.f.Helper()
	a.awaitTotal(kind, name, len(a.events(a.f, kind, name))+count)
}

func (a *applications) awaitTotal(kind, name string, count int) {
	a.f.Helper()
	a.f.Await(fmt.Sprintf("%s has %s %d times", name, kind, count), func(t *assert.CollectT) {
		require.GreaterOrEqual(t, len(a.events(t, kind, name)), count)
	})
}

// awaitConsumed waits until a group has consumed the last of the values, and requires that it has skipped none.
func (a *applications) awaitConsumed(group string, values ...string) {
	a.f.Helper()
	last := values[len(values)-1]
	a.f.Await(group+" consumes "+last, func(t *assert.CollectT) {
		require.True(t, slices.Contains(a.values(t, consumed, group), last) || len(a.events(t, failed, group)) > 0)
	})
	a.requireNoFailure()
	require.Empty(a.f, lo.Without(values, a.values(a.f, consumed, group)...), "%s has skipped records", group)
}

// requireNoFailure requires that no application has got an error that its client does not handle.
func (a *applications) requireNoFailure() {
	a.f.Helper()
	require.Empty(a.f, a.events(a.f, failed, ""))
	require.Empty(a.f, a.events(a.f, rejected, ""))
}
