package observerctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/spf13/pflag"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/contexts"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
)

// connection holds the flags that select a cluster.
type connection struct {
	settings kafka.Settings
	// shortTimeouts makes the client stop waiting for an unresponsive node early. The commands that end an outage set it,
	// because waiting would prolong the outage.
	shortTimeouts bool
}

func (c *connection) addFlags(f *pflag.FlagSet) {
	c.addAddressFlags(f)
	f.StringVar(&c.settings.Context, "context", "",
		"name of a saved context (default: the current one)")
}

// addAddressFlags registers the flags that a context stores.
func (c *connection) addAddressFlags(f *pflag.FlagSet) {
	f.StringSliceVar(&c.settings.Bootstrap, "bootstrap-server", nil, "comma-separated HOST:PORT list of brokers")
	f.StringVar(&c.settings.CommandConfig, "command-config", "",
		"client.properties with TLS and SASL settings, as for Kafka's own scripts")
}

// connect returns a client for the selected cluster. The caller must close it.
func (c *connection) connect(env *Env) (*kafka.Client, error) {
	connect, err := c.connector(env)
	if err != nil {
		return nil, err
	}
	return connect()
}

// connector selects the cluster once, and returns a function that connects to it with the current credentials.
func (c *connection) connector(env *Env) (func() (*kafka.Client, error), error) {
	if env.Transport != nil {
		return func() (*kafka.Client, error) {
			client := kafka.NewClient(env.Transport)
			client.LogRequests(env.Log)
			return client, nil
		}, nil
	}

	s, err := contexts.Resolve(c.settings)
	if err != nil {
		return nil, errkind.Invalid.Wrap(err)
	}

	s.Timeouts = env.Timeouts
	if !c.shortTimeouts {
		s.Timeouts = cmp.Or(env.Timeouts, kafka.RoutineTimeouts)
	}
	if s.Assumed {
		fmt.Fprintf(env.Err, "context: %s\n", s.Context)
	}

	var warned sync.Map // watch connects many times, and would repeat the warnings
	warn := func(text string) {
		if _, repeated := warned.LoadOrStore(text, true); !repeated {
			env.Log.Warn(text)
		}
	}
	return func() (*kafka.Client, error) {
		client, err := kafka.Connect(s, warn)
		if err != nil {
			return nil, errkind.Invalid.Wrap(err)
		}

		client.LogRequests(env.Log)
		return client, nil
	}, nil
}

// connectToChange is like connect, but also takes a snapshot. It fails unless the running brokers have the full patch
// and a controller responds.
func (c *changer) connectToChange(
	ctx context.Context, env *Env, topics ...string,
) (*kafka.Client, *kafka.Snapshot, error) {
	return c.connectIf(ctx, env, operate.CheckFullPatch, topics...)
}

// connectIf is like connectToChange, with the given check of the brokers' patch.
func (c *changer) connectIf(
	ctx context.Context, env *Env, checkPatch func(*kafka.Snapshot) error, topics ...string,
) (*kafka.Client, *kafka.Snapshot, error) {
	client, err := c.connect(env)
	if err != nil {
		return nil, nil, err
	}

	s, err := client.Inspect(ctx, topics...)
	if err != nil {
		client.Close()
		return nil, nil, err
	}

	c.runner.Cluster = operate.ClusterOf(client, s)
	if err := checkPatch(s); err != nil {
		client.Close()
		return nil, nil, err
	}
	if s.NoController {
		client.Close()
		return nil, nil, advice.Refusef("no controller responds, so nothing can be changed; %s shows the next steps",
			advice.Step{Kind: advice.Status})
	}
	return client, s, nil
}

// orRepairable relaxes a check of the patch for a command that can replace an invalid setting. The command must call
// [operate.CheckRepair] with its updates.
func orRepairable(checkPatch func(*kafka.Snapshot) error) func(*kafka.Snapshot) error {
	return func(s *kafka.Snapshot) error {
		if err := checkPatch(s); !errors.Is(err, operate.ErrAmbiguous) {
			return err
		}
		return nil
	}
}

// flags returns the connection flags to append to a suggested command, so that it reaches the same cluster.
func (c *connection) flags() advice.Connection {
	return advice.Connection{
		Bootstrap:     c.settings.Bootstrap,
		CommandConfig: c.settings.CommandConfig,
		Context:       c.settings.Context,
	}
}

// quote formats a suggested command with the connection flags, in quotes, for use within a sentence.
func (c *connection) quote(kind advice.Kind) string { return advice.Step{Kind: kind}.Quoted(c.flags()) }
