package framework

import (
	"bufio"
	_ "embed" // for Gauges.java
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

//go:embed Gauges.java
var gaugesSource string

// jmxClient is a running Gauges.java.
type jmxClient struct {
	mu  sync.Mutex
	in  io.Writer
	out *bufio.Reader
}

func (f Fixture) startJMXClient() *jmxClient {
	source := f.File("Gauges.java", gaugesSource)
	cmd := exec.CommandContext(f.Context(), f.Cluster.Spec.Java, "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", source)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	require.NoError(f, err)
	out, err := cmd.StdoutPipe()
	require.NoError(f, err)
	require.NoError(f, cmd.Start())
	f.Cleanup(func() { _ = cmd.Wait() }) // killed through its context
	return &jmxClient{in: in, out: bufio.NewReader(out)}
}

// Gauge reads an MBean from a broker, and requires Spec.JMX. A name without a JMX domain refers to a ReplicaManager
// metric. For a meter, such as IsrExpandsPerSec, Gauge returns the total count.
func (f Fixture) Gauge(t require.TestingT, broker int32, name string) int64 {
	require.NotNil(t, f.jmx, "set Spec.JMX")
	if !strings.Contains(name, ":") {
		name = "kafka.server:type=ReplicaManager,name=" + name
	}
	f.jmx.mu.Lock()
	defer f.jmx.mu.Unlock()
	_, err := fmt.Fprintln(f.jmx.in, f.Cluster.JMXPorts[broker], name)
	require.NoError(t, err)
	line, err := f.jmx.out.ReadString('\n')
	require.NoError(t, err)
	value, err := strconv.ParseInt(strings.TrimSpace(line), 10, 64)
	require.NoError(t, err)
	return value
}

// Gauges maps metric names, as accepted by [Fixture.Gauge], to values.
type Gauges map[string]int64

// AwaitGauges waits until a broker reports all the values together.
func (f Fixture) AwaitGauges(broker int32, want Gauges) {
	f.Helper()
	f.Await(fmt.Sprint("gauges of broker ", broker), func(t *assert.CollectT) {
		for name, value := range want {
			require.Equal(t, value, f.Gauge(t, broker, name), name)
		}
	})
}
