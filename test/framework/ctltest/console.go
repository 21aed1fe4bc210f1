// Package ctltest runs observerctl against a simulated cluster, on a fake clock. Its functions fail the test on error.
//
// A test gets a [Console] from [WithConsole], or an [Incident] from [WithIncident]. It injects faults with the methods
// of the embedded cluster, and checks commands with [Console.Run].
package ctltest

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cli/observerctl/recoverycmd"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/recovery/diagnosis"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/clitest"
)

// Outcome is the JSON output of any command.
type Outcome struct {
	recoverycmd.Outcome
	Moves    []operate.Move       `json:"moves"`
	Warnings operate.Warnings     `json:"warnings"`
	File     *operate.FileChange  `json:"file"`
	Policies []observerctl.Policy `json:"policies"`
}

// Console runs commands against a simulated cluster, on a fake clock.
type Console struct {
	*fakekafka.Cluster
	T *testing.T
	// Input is the standard input of each command, unless Answer is set.
	Input  string
	Answer io.Reader
}

// WithConsole runs test on a cluster with one broker for each word of racks.
func WithConsole(t *testing.T, racks string, test func(c Console)) {
	synctest.Test(t, func(t *testing.T) {
		test(Console{Cluster: fakekafka.New(fakekafka.Spec{Racks: strings.Fields(racks)}), T: t, Input: "yes\n"})
	})
}

// Try runs a command and returns its result. It interrupts the command after ten minutes on the fake clock.
func (c Console) Try(ctx context.Context, args ...string) clitest.Result {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	var stdout, stderr strings.Builder
	env := clitest.Env(&stdout, &stderr)
	env.In = cmp.Or[io.Reader](c.Answer, strings.NewReader(c.Input))
	code := observerctl.RunWith(ctx, cmdutil.Options{Transport: c}, env, args)
	return clitest.Result{Code: code, Stdout: stdout.String(), Stderr: stderr.String()}
}

// Expect runs a command, and requires its exit code and that it prints the texts.
func (c Console) Expect(code int, args []string, texts ...string) clitest.Result {
	c.T.Helper()
	result := c.Try(c.T.Context(), args...)
	require.Equal(c.T, code, result.Code, "%v\n%s", args, result.Output())
	for _, text := range texts {
		require.Contains(c.T, result.Output(), text)
	}
	return result
}

// Run is like Expect, for a command line. It returns all output.
func (c Console) Run(code int, line string, texts ...string) string {
	c.T.Helper()
	return c.Expect(code, strings.Fields(line), texts...).Output()
}

// Advised is like Run, but returns the decoded output of -o json. For status, only the advice is decoded.
func (c Console) Advised(code int, line string, texts ...string) Outcome {
	c.T.Helper()
	result := c.Expect(code, strings.Fields(line+" -o json"), texts...)
	var outcome Outcome
	require.NoError(c.T, json.Unmarshal([]byte(result.Stdout), &outcome), result.Stdout)
	return outcome
}

// RunReadOnly is like Run, and requires that the command changes nothing.
func (c Console) RunReadOnly(code int, line string, texts ...string) {
	c.T.Helper()
	c.ForbidChanges()
	defer c.Intercept(nil)
	c.Run(code, line, texts...)
}

// Decline answers the prompt with no, and requires that the command changes nothing.
func (c Console) Decline(line string, texts ...string) {
	c.T.Helper()
	c.Input = "no\n"
	c.RunReadOnly(exit.Refused, line, texts...)
}

// Crash kills the command before its nth request that changes the cluster. It returns false if the command finished
// with fewer changes.
func (c Console) Crash(line string, n int32) bool {
	ctx, cancel := context.WithCancel(c.T.Context())
	defer cancel()
	var changes atomic.Int32
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if fakekafka.Mutates(req) && changes.Add(1) == n {
			cancel()
		}
		return ctx.Err()
	})
	defer c.Intercept(nil)
	c.Try(ctx, strings.Fields(line)...)
	return ctx.Err() != nil
}

// File writes the text to a temporary file, and returns its path.
func (c Console) File(text string) string {
	path := filepath.Join(c.T.TempDir(), "placement.json")
	require.NoError(c.T, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// RequireReplicas requires the assignment of partition 0 of the topic.
func (c Console) RequireReplicas(topic string, want ...int32) {
	c.T.Helper()
	require.Equal(c.T, want, c.Partition(topic, 0).Replicas, topic)
}

// Steps returns the procedure with the given goal.
func (c Console) Steps(outcome Outcome, goal advice.Goal) []advice.Step {
	c.T.Helper()
	procedure, found := lo.Find(outcome.Advice, func(p advice.Procedure) bool { return p.Goal == goal })
	require.True(c.T, found, "no %s in %v", goal, outcome.Advice)
	return procedure.Steps
}

// Follow carries out the procedure with the given goal.
func (c Console) Follow(outcome Outcome, goal advice.Goal) {
	c.T.Helper()
	for _, step := range c.Steps(outcome, goal) {
		c.Perform(step)
	}
}

// Perform carries out one step of advice, and requires that it succeeds.
func (c Console) Perform(step advice.Step) {
	c.T.Helper()
	switch step.Kind {
	case advice.StartBrokers:
		c.Start(step.Targets.Brokers...)
	case advice.StartControllers:
		c.Start(step.Targets.Controllers...)
	case advice.StopBrokers:
		c.Stop(step.Targets.Brokers...)
	case advice.RestartBrokers:
		c.Stop(step.Targets.Brokers...)
		c.Start(step.Targets.Brokers...)
	default:
		args := step.Args(advice.Connection{})
		require.NotEmpty(c.T, args, "cannot perform %s", step)
		c.Expect(exit.Done, args)
	}
}

// ForbidChanges fails the test if a later request changes the cluster.
func (c Console) ForbidChanges() {
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if fakekafka.Mutates(req) {
			c.T.Errorf("unexpected %T", req)
		}
		return nil
	})
}

// KillAfter fails all requests of the command after the given number, and reports whether it sent that many.
func (c Console) KillAfter(line string, requests int) bool {
	var killed atomic.Bool
	c.Intercept(func(n int, _ int32, _ kmsg.Request) error {
		if n <= requests {
			return nil
		}
		killed.Store(true)
		return syscall.ECONNRESET
	})
	defer c.Intercept(nil)
	c.Try(c.T.Context(), strings.Fields(line)...)
	synctest.Wait()
	return killed.Load()
}

// Settings returns the cluster defaults, without the state that observerctl stores there (observer.note.*).
func (c Console) Settings() map[string]string {
	settings := maps.Clone(c.Defaults())
	maps.DeleteFunc(settings, func(key, _ string) bool { return strings.HasPrefix(key, "observer.note.") })
	return settings
}

// Status runs status, requires its exit code, and returns its report.
func (c Console) Status(code int) diagnosis.Report {
	c.T.Helper()
	var report diagnosis.Report
	result := c.Expect(code, []string{"status", "-o", "json"})
	require.NoError(c.T, json.Unmarshal([]byte(result.Stdout), &report))
	return report
}

// InterceptSizes calls answer for each DescribeLogDirs request. An error replaces the response.
func (c Console) InterceptSizes(answer func() error) {
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if req.Key() == kmsg.DescribeLogDirs.Int16() {
			return answer()
		}
		return nil
	})
}
