//go:build cluster

package brokertest

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// jmxClient is a running testdata/Gauges.java.
type jmxClient struct {
	mu  sync.Mutex
	in  io.Writer
	out *bufio.Reader
}

func newJMXClient(t *testing.T) *jmxClient {
	cmd := exec.CommandContext(t.Context(), "java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "testdata/Gauges.java")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // killed through its context
	return &jmxClient{in: in, out: bufio.NewReader(out)}
}

// gauge reads an MBean. A name without a domain is a gauge of ReplicaManager.
func (f fixture) gauge(t require.TestingT, broker int32, name string) int64 {
	if !strings.Contains(name, ":") {
		name = "kafka.server:type=ReplicaManager,name=" + name
	}
	f.jmx.mu.Lock()
	defer f.jmx.mu.Unlock()
	_, err := fmt.Fprintln(f.jmx.in, f.cluster.Node(broker).JMXPort, name)
	require.NoError(t, err)
	line, err := f.jmx.out.ReadString('\n')
	require.NoError(t, err)
	value, err := strconv.ParseInt(strings.TrimSpace(line), 10, 64)
	require.NoError(t, err)
	return value
}

type gauges map[string]int64

func (f fixture) awaitGauges(broker int32, want gauges) {
	f.Helper()
	f.await(fmt.Sprint("gauges of broker ", broker), func(t *assert.CollectT) {
		for name, value := range want {
			require.Equal(t, value, f.gauge(t, broker, name), name)
		}
	})
}
