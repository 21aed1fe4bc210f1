// This file runs Kafka Connect for TestLossOfTwoRacks, and checks that it copies every line despite the failures.

package compatibility

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework"
)

// connectWorker is a distributed worker that copies a growing source.txt to sink.txt, through the topic "lines".
type connectWorker struct {
	url  string
	kill func()
	load *load
}

func startConnect(f framework.Fixture) *connectWorker {
	source, err := os.Create(path(f, "source.txt"))
	require.NoError(f, err)
	f.Cleanup(func() { require.NoError(f, source.Close()) })
	w := &connectWorker{url: "http://" + framework.Loopback(framework.ReservePort(f))}
	w.load = startLoad(f, func(n int64) {
		_, err := fmt.Fprintln(source, n)
		assert.NoError(f, err)
	})
	w.start(f, "connect")
	w.putConnector(f, "source", map[string]string{
		"connector.class": "FileStreamSource",
		"file":            source.Name(),
		"topic":           "lines",
	})
	w.putConnector(f, "sink", map[string]string{
		"connector.class": "FileStreamSink",
		"file":            path(f, "sink.txt"),
		"topics":          "lines",
	})
	return w
}

func (w *connectWorker) start(f framework.Fixture, name string) {
	w.kill = startJVM(f, name, "org.apache.kafka.connect.cli.ConnectDistributed",
		"group.id=connect", "listeners="+w.url, "plugin.discovery=service_load",
		"config.storage.topic=connect-configs", "offset.storage.topic=connect-offsets",
		"status.storage.topic=connect-status", "offset.flush.interval.ms=2000",
		"key.converter=org.apache.kafka.connect.storage.StringConverter",
		"value.converter=org.apache.kafka.connect.storage.StringConverter",
		"consumer.session.timeout.ms=15000", // the sink's group evicts a killed worker sooner
	)
}

// restart kills the worker and starts a new one, which must load the connectors from Connect's internal topics.
func (w *connectWorker) restart(f framework.Fixture) {
	w.kill()
	w.start(f, "connect-restarted")
	w.awaitProgress(f)
}

// request requires a successful response from the REST API, and returns its body.
func (w *connectWorker) request(ctx context.Context, t require.TestingT, method, path string, body []byte) []byte {
	req, err := http.NewRequestWithContext(ctx, method, w.url+path, bytes.NewReader(body))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Less(t, resp.StatusCode, http.StatusMultipleChoices, "%s", text)
	return text
}

// putConnector waits until the API accepts the connector. It is unavailable during startup, failover and rebalances.
func (w *connectWorker) putConnector(f framework.Fixture, name string, config map[string]string) {
	body, err := json.Marshal(config)
	require.NoError(f, err)
	f.Await("Connect accepts connector "+name, func(t *assert.CollectT) {
		w.request(f.Context(), t, http.MethodPut, "/connectors/"+name+"/config", body)
	})
}

// addSourceWithNewTopic requires that a new connector can create a topic with four replicas, and write to it.
func (w *connectWorker) addSourceWithNewTopic(f framework.Fixture) {
	require.NoError(f, os.WriteFile(path(f, "late.txt"), []byte("late\n"), 0o600))
	w.putConnector(f, "late", map[string]string{
		"connector.class": "FileStreamSource",
		"file":            path(f, "late.txt"),
		"topic":           "late",
		"topic.creation.default.replication.factor": "4",
		"topic.creation.default.partitions":         "1",
	})
	ctx, cancel := context.WithTimeout(f.Context(), framework.Patience)
	defer cancel()
	fetches := f.Client(kgo.ConsumeTopics("late")).PollFetches(ctx)
	require.NoError(f, fetches.Err(), "waiting for the new connector's record")
	require.Equal(f, "late", string(fetches.Records()[0].Value))
}

// awaitProgress waits until a line that is written after this call has been copied, as well as all earlier lines.
func (w *connectWorker) awaitProgress(f framework.Fixture) {
	f.Helper()
	w.awaitCopied(f, w.load.last.Load()+1)
}

// awaitCopied waits until all lines up to last are copied. It allows duplicates, because the file connectors deliver at
// least once.
func (w *connectWorker) awaitCopied(f framework.Fixture, last int64) {
	f.Helper()
	f.Await(fmt.Sprint("Connect has copied lines 1 to ", last), func(t *assert.CollectT) {
		text, err := os.ReadFile(path(f, "sink.txt"))
		require.NoError(t, err)
		copied := map[string]bool{}
		for line := range strings.Lines(string(text)) {
			copied[line] = true
		}
		for n := int64(1); n <= last; n++ {
			require.True(t, copied[strconv.FormatInt(n, 10)+"\n"], "line %d is missing", n)
		}
	})
}

// verify stops the load, and requires that every line arrives and the source commits its final offset.
func (w *connectWorker) verify(f framework.Fixture) {
	w.load.stop()
	w.awaitCopied(f, w.load.last.Load())
	source, err := os.Stat(path(f, "source.txt"))
	require.NoError(f, err)
	f.Await("Connect has committed the source's offset", func(t *assert.CollectT) {
		offsets := w.request(f.Context(), t, http.MethodGet, "/connectors/source/offsets", nil)
		require.Contains(t, string(offsets), fmt.Sprintf(`{"position":%d}`, source.Size()))
	})
}
