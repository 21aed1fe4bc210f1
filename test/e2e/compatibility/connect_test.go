//go:build cluster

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

	"observer-patch/internal/localkafka"
)

// connectWorker is a distributed worker that copies a growing source.txt to sink.txt, through the topic "lines".
type connectWorker struct {
	url  string
	kill func()
	load *load
}

func startConnect(f fixture) *connectWorker {
	port, release, err := localkafka.ReservePort()
	require.NoError(f, err)
	f.Cleanup(release)
	source, err := os.Create(f.path("source.txt"))
	require.NoError(f, err)
	f.Cleanup(func() { require.NoError(f, source.Close()) })
	w := &connectWorker{url: fmt.Sprint("http://127.0.0.1:", port)}
	w.load = f.startLoad(func(n int64) {
		_, err := fmt.Fprintln(source, n)
		assert.NoError(f, err)
	})
	w.start(f, "connect")
	w.putConnector(f, "source", map[string]string{
		"connector.class": "FileStreamSource", "file": source.Name(), "topic": "lines",
	})
	w.putConnector(f, "sink", map[string]string{
		"connector.class": "FileStreamSink", "file": f.path("sink.txt"), "topics": "lines",
	})
	return w
}

func (w *connectWorker) start(f fixture, name string) {
	w.kill = f.startJVM(name, "org.apache.kafka.connect.cli.ConnectDistributed",
		"group.id=connect", "listeners="+w.url, "plugin.discovery=service_load",
		"config.storage.topic=connect-configs", "offset.storage.topic=connect-offsets",
		"status.storage.topic=connect-status", "offset.flush.interval.ms=2000",
		"key.converter=org.apache.kafka.connect.storage.StringConverter",
		"value.converter=org.apache.kafka.connect.storage.StringConverter",
		"consumer.session.timeout.ms=15000", // the sink's group evicts a killed worker sooner
	)
}

// restart kills the worker. Its successor has only the internal topics to learn the connectors from.
func (w *connectWorker) restart(f fixture) {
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
func (w *connectWorker) putConnector(f fixture, name string, config map[string]string) {
	body, err := json.Marshal(config)
	require.NoError(f, err)
	f.await("Connect accepts connector "+name, func(t *assert.CollectT) {
		w.request(f.Context(), t, http.MethodPut, "/connectors/"+name+"/config", body)
	})
}

// addSourceWithNewTopic requires that a new connector can create a topic with four replicas, and write to it.
func (w *connectWorker) addSourceWithNewTopic(f fixture) {
	require.NoError(f, os.WriteFile(f.path("late.txt"), []byte("late\n"), 0o600))
	w.putConnector(f, "late", map[string]string{
		"connector.class": "FileStreamSource", "file": f.path("late.txt"), "topic": "late",
		"topic.creation.default.replication.factor": "4", "topic.creation.default.partitions": "1",
	})
	ctx, cancel := context.WithTimeout(f.Context(), *timeout)
	defer cancel()
	fetches := f.client(kgo.ConsumeTopics("late")).PollFetches(ctx)
	require.NoError(f, fetches.Err(), "waiting for the new connector's record")
	require.Equal(f, "late", string(fetches.Records()[0].Value))
}

// awaitProgress waits for a future line, and for all earlier ones.
func (w *connectWorker) awaitProgress(f fixture) {
	f.Helper()
	w.awaitCopied(f, w.load.last.Load()+1)
}

// awaitCopied allows duplicates, because the file connectors deliver at least once.
func (w *connectWorker) awaitCopied(f fixture, last int64) {
	f.Helper()
	f.await(fmt.Sprint("Connect has copied lines 1 to ", last), func(t *assert.CollectT) {
		text, err := os.ReadFile(f.path("sink.txt"))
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
func (w *connectWorker) verify(f fixture) {
	w.load.stop()
	w.awaitCopied(f, w.load.last.Load())
	source, err := os.Stat(f.path("source.txt"))
	require.NoError(f, err)
	f.await("Connect has committed the source's offset", func(t *assert.CollectT) {
		offsets := w.request(f.Context(), t, http.MethodGet, "/connectors/source/offsets", nil)
		require.Contains(t, string(offsets), fmt.Sprintf(`{"position":%d}`, source.Size()))
	})
}
