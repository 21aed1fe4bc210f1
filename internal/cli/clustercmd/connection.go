// Package clustercmd implements the commands that inspect and operate a running cluster.
package clustercmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// connection are the flags of all commands that talk to a cluster.
type connection struct {
	settings kafka.Settings
}

func (c *connection) flags(f *pflag.FlagSet) {
	c.addressFlags(f)
	f.StringVar(&c.settings.Context, "context", "", "a cluster that 'observer-patch context' has saved (default: the last one)")
}

// addressFlags are those that a context can stand for.
func (c *connection) addressFlags(f *pflag.FlagSet) {
	f.StringSliceVar(&c.settings.Bootstrap, "bootstrap-server", nil, "HOST:PORT of a broker, or of several")
	f.StringVar(&c.settings.CommandConfig, "command-config", "", "client.properties with TLS and SASL settings, as for Kafka's own scripts")
}

// connect returns a client for the cluster that the flags, the environment or a context name. Close it.
func (c *connection) connect(env *cmdutil.Env) (*kafka.Client, error) {
	s, err := kafka.Resolve(c.settings)
	if err != nil {
		return nil, errkind.Invalid.Wrap(err)
	}
	if s.Assumed {
		fmt.Fprintf(env.Err, "context: %s\n", s.Context)
	}
	client, err := kafka.Connect(s, func(text string) { env.Log.Warn(text) })
	return client, errkind.Invalid.Wrap(err)
}

// connectToChange connects, and returns a snapshot for a command that changes something, which is impossible without a
// controller. Close the client.
func (c *connection) connectToChange(ctx context.Context, env *cmdutil.Env, topics ...string) (*kafka.Client, *kafka.Snapshot, error) {
	client, err := c.connect(env)
	if err != nil {
		return nil, nil, err
	}
	s, err := client.Snapshot(ctx, topics...)
	if err == nil && s.NoController {
		err = errkind.Refused.Errorf("no controller responds, so nothing can be changed; 'observer-patch status' shows the next steps")
	}
	if err != nil {
		client.Close()
	}
	return client, s, err
}

// command returns a command line of this tool for the same cluster, ready to be copied.
func (c *connection) command(line string) string {
	for _, flag := range [][2]string{
		{" --bootstrap-server ", strings.Join(c.settings.Bootstrap, ",")},
		{" --command-config ", c.settings.CommandConfig},
		{" --context ", c.settings.Context},
	} {
		if value := flag[1]; value != "" {
			line += flag[0] + textutil.ShellQuote(value)
		}
	}
	return line
}
