package cli_test

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/exit"
	"observer-patch/test/fakekafka"
)

// console runs commands against a simulated cluster, on a fake clock.
type console struct {
	*fakekafka.Cluster
	t *testing.T
	// input is the standard input of each command, unless answer is set.
	input  string
	answer io.Reader
}

// withConsole runs test on a cluster with one broker for each word of racks.
func withConsole(t *testing.T, racks string, test func(c console)) {
	synctest.Test(t, func(t *testing.T) {
		test(console{Cluster: fakekafka.New(fakekafka.Spec{Racks: strings.Fields(racks)}), t: t})
	})
}

// try interrupts the command after ten minutes.
func (c console) try(ctx context.Context, line string) (int, string) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	var out strings.Builder
	in := cmp.Or[io.Reader](c.answer, strings.NewReader(c.input))
	code := cli.Run(ctx, &cli.Env{In: in, Out: &out, Err: &out, Transport: c}, strings.Fields(line))
	return code, out.String()
}

func (c console) run(code int, line string, texts ...string) string {
	c.t.Helper()
	got, out := c.try(c.t.Context(), line)
	require.Equal(c.t, code, got, "%s\n%s", line, out)
	for _, text := range texts {
		require.Contains(c.t, out, text)
	}
	return out
}

// runReadOnly is like run, and requires that the command changes nothing.
func (c console) runReadOnly(code int, line string, texts ...string) {
	c.t.Helper()
	c.forbidChanges()
	defer c.Intercept(nil)
	c.run(code, line, texts...)
}

// crash ends the command before its nth change, and reports whether it got that far.
func (c console) crash(line string, n int32) bool {
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	var changes atomic.Int32
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if fakekafka.Mutates(req) && changes.Add(1) == n {
			cancel()
		}
		return ctx.Err()
	})
	defer c.Intercept(nil)
	c.try(ctx, line)
	return ctx.Err() != nil
}

func (c console) file(text string) string {
	path := filepath.Join(c.t.TempDir(), "placement.json")
	require.NoError(c.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (c console) requireReplicas(topic string, want ...int32) {
	c.t.Helper()
	require.Equal(c.t, want, c.Partition(topic, 0).Replicas, topic)
}

// follow carries out the steps below a heading of the output.
func (c console) follow(output, heading string) {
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
func (c console) forbidChanges() {
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if fakekafka.Mutates(req) {
			c.t.Errorf("unexpected %T", req)
		}
		return nil
	})
}

// kill fails all requests of the command after the given number, and reports whether it sent that many.
func (c console) kill(line string, requests int) bool {
	var killed atomic.Bool
	c.Intercept(func(n int, _ int32, _ kmsg.Request) error {
		if n <= requests {
			return nil
		}
		killed.Store(true)
		return syscall.ECONNRESET
	})
	defer c.Intercept(nil)
	c.try(c.t.Context(), line)
	synctest.Wait()
	return killed.Load()
}
