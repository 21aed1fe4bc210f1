package cli_test

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/exit"
	"observer-patch/internal/lab/segment"
	"observer-patch/internal/lab/sim"
)

// incident is a simulated cluster with full replicas on brokers 1 to 3, observers 4 and 5, and the topic orders.
type incident struct {
	*sim.Cluster
	t            *testing.T
	partitions   int32
	replicas     []int32
	acknowledged []segment.Record
	// answer is the standard input of the next commands; by default, they are confirmed.
	answer io.Reader
}

var oneObserver, twoObservers = []int32{1, 2, 3, 4}, []int32{1, 2, 3, 4, 5}

// withIncident runs test on virtual time, in an empty directory, with five records in each partition.
func withIncident(t *testing.T, spec sim.Spec, partitions int32, replicas []int32, test func(*incident)) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		spec.Racks = []string{"a", "b", "c", "d", "e"}
		c := &incident{Cluster: sim.New(spec), t: t, partitions: partitions, replicas: replicas}
		c.SetDefault("observer.broker.ids", "4,5")
		c.CreateTopic("orders", int(partitions), replicas...)
		c.write(5)
		test(c)
	})
}

func (c *incident) write(n int) { c.acknowledged = append(c.acknowledged, c.Write("orders", n)...) }

// diverge makes the full replicas lose three records of each partition, and reuses their offsets.
func (c *incident) diverge() {
	c.Kill(1, 2, 3)
	c.LoseTail(3, 1, 2, 3)
	c.Start(1, 2, 3)
	c.write(3)
}

func (c *incident) try(ctx context.Context, line string) (code int, output string) {
	var out bytes.Buffer
	in := cmp.Or[io.Reader](c.answer, strings.NewReader("yes\n"))
	env := &cli.Env{In: in, Out: &out, Err: &out, Transport: c.Cluster}
	return cli.Run(ctx, env, strings.Fields(line)), out.String()
}

func (c *incident) run(want int, line string) string {
	c.t.Helper()
	code, out := c.try(c.t.Context(), line)
	c.t.Logf("$ observer-patch %s\n%s", line, out)
	require.Equal(c.t, want, code)
	return out
}

// follow carries out the steps below a heading of the output.
func (c *incident) follow(output, heading string) {
	_, rest, found := strings.Cut(output, "\n"+heading)
	require.True(c.t, found, heading)
	steps, _, _ := strings.Cut(strings.TrimSpace(rest+"\n"), "\n\n")
	for _, line := range strings.Split(steps, "\n")[1:] {
		action, _, _ := strings.Cut(strings.TrimSpace(line), "   ")
		verb, object, _ := strings.Cut(action, " ")
		if verb == "observer-patch" {
			c.run(exit.Done, object)
			continue
		}
		for _, id := range regexp.MustCompile(`\d`).FindAllString(object, -1) {
			map[string]func(...int32){"start": c.Start, "stop": c.Stop}[verb](int32(id[0] - '0'))
		}
	}
}

// forbidChanges fails the test if a later request changes the cluster.
func (c *incident) forbidChanges() {
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if sim.Mutates(req) {
			c.t.Errorf("unexpected %T", req)
		}
		return nil
	})
}

// requireRecovered requires the original configuration, and each acknowledged record exactly once on each replica.
func (c *incident) requireRecovered() {
	c.t.Helper()
	require.Equal(c.t, map[string]string{"observer.broker.ids": "4,5"}, c.Defaults())
	byKey := func(a, b segment.Record) int { return cmp.Compare(a.Key, b.Key) }
	slices.SortFunc(c.acknowledged, byKey)
	for _, broker := range c.replicas {
		var records []segment.Record
		for p := range c.partitions {
			require.Equal(c.t, c.replicas, c.Partition("orders", p).Replicas)
			records = append(records, c.Records("orders", p, broker)...)
		}
		slices.SortFunc(records, byKey)
		require.Equal(c.t, c.acknowledged, records, "broker %d", broker)
	}
}
