package applications

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework"
)

// host controls the JVM that runs all Java applications of a test; see testdata/Host.java.
type host struct {
	f         framework.Fixture
	directory string
	eventFile string
	commands  int
}

// The names of the events that the host, VerifiableProducer and VerifiableConsumer print.
const (
	commandDone  = "command_done"
	acknowledged = "producer_send_success"
	consumed     = "record_data"
	// The value of schemaRecovered is the number of schema changes, or an exception.
	schemaRecovered = "schema_recovered"
)

func startHost(f framework.Fixture) *host {
	h := &host{f: f, directory: f.TempDir(), eventFile: f.File("applications.events", "")}
	source := framework.RepositoryPath(f, "test/e2e/applications/testdata/Host.java")
	log := filepath.Join(f.Cluster.Dir, "applications.log")

	jars := append(framework.ApplicationJars(f), debeziumJars(f)...)
	kill, err := f.Cluster.StartClient(log, jars, source, f.Bootstrap(), h.directory, h.eventFile)
	require.NoError(f, err)
	f.Cleanup(kill)
	return h
}

// send queues a command. The host executes its commands in order.
func (h *host) send(words ...string) {
	path := filepath.Join(h.directory, fmt.Sprint(h.commands))
	require.NoError(h.f, os.WriteFile(path+".new", []byte(strings.Join(words, "\n")), 0o600))
	require.NoError(h.f, os.Rename(path+".new", path))
	h.commands++
}

// do sends a command, and waits until it has finished.
func (h *host) do(words ...string) {
	h.f.Helper()
	h.send(words...)
	h.f.Await(fmt.Sprint(words), func(t *assert.CollectT) {
		require.Len(t, h.values(t, commandDone), h.commands)
	})
}

// values returns the record values of all events with a name.
func (h *host) values(t require.TestingT, name string) []string {
	text, err := os.ReadFile(h.eventFile)
	require.NoError(t, err)

	var values []string
	for line := range strings.Lines(string(text)) {
		var event struct{ Name, Value string }
		// Skip lines that are not JSON: the reset tool prints plain text, and the last line may be incomplete.
		if json.Unmarshal([]byte(line), &event) == nil && event.Name == name {
			values = append(values, event.Value)
		}
	}
	return values
}
