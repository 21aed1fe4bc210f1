package cmdutil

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

// Connection holds the flags that select a cluster.
type Connection struct {
	Settings kafka.Settings
	Scope    kafka.Scope
	// ShortTimeouts makes the client stop waiting for an unresponsive node early. The commands that end an outage set it,
	// because waiting would prolong the outage.
	ShortTimeouts bool
}

// AddFlags registers all flags that select a cluster.
func (c *Connection) AddFlags(f *pflag.FlagSet) {
	c.AddAddressFlags(f)
	f.StringVar(&c.Settings.Context, "context", "",
		"name of a saved context (default: the current one)")
	f.BoolVar(&c.Scope.VisibleOnly, "visible-topics-only", false, "accept that ACLs may hide topics from you")
}

// AddAddressFlags registers the flags that a context stores.
func (c *Connection) AddAddressFlags(f *pflag.FlagSet) {
	f.StringSliceVar(&c.Settings.Bootstrap, "bootstrap-server", nil, "comma-separated HOST:PORT list of brokers")
	f.StringVar(&c.Settings.CommandConfig, "command-config", "",
		"client.properties with TLS and SASL settings, as for Kafka's own scripts")
}

// Connect returns a client for the selected cluster. The caller must close it.
func (c *Connection) Connect(env *Env) (*kafka.Client, error) {
	connect, err := c.Connector(env)
	if err != nil {
		return nil, err
	}
	return connect()
}

// Connector selects the cluster once, and returns a function that connects to it with the current credentials.
func (c *Connection) Connector(env *Env) (func() (*kafka.Client, error), error) {
	if c.Scope.VisibleOnly {
		fmt.Fprintln(env.Err, "topics: only those that this principal may describe")
	}
	configure := func(client *kafka.Client) *kafka.Client {
		client.SetScope(c.Scope)
		client.LogRequests(env.Log)
		return client
	}
	if env.Transport != nil {
		return func() (*kafka.Client, error) { return configure(kafka.NewClient(env.Transport)), nil }, nil
	}

	s, err := contexts.Resolve(c.Settings)
	if err != nil {
		return nil, errkind.Invalid.Wrap(err)
	}

	s.Timeouts = env.Timeouts
	if !c.ShortTimeouts {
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
		return configure(client), nil
	}, nil
}

// ConnectIf is like [Connection.Connect], but also takes a snapshot. It fails unless the brokers pass the given check
// of their patch, and a controller responds.
func (c *Changer) ConnectIf(
	ctx context.Context, env *Env, checkPatch func(*kafka.Snapshot) error, topics ...string,
) (*kafka.Client, *kafka.Snapshot, error) {
	client, err := c.Connect(env)
	if err != nil {
		return nil, nil, err
	}

	s, err := client.Inspect(ctx, topics...)
	if denied, ok := errors.AsType[*kafka.PermissionError](err); ok {
		c.Runner.Cluster = operate.Cluster{Name: client.Name(), ID: denied.ClusterID}
		c.Runner.Introduce()
	}
	if err != nil {
		client.Close()
		return nil, nil, err
	}

	c.Runner.Cluster = operate.ClusterOf(client, s)
	c.inspected = s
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

// Flags returns the connection flags to append to a suggested command, so that it reaches the same cluster.
func (c *Connection) Flags() advice.Connection {
	return advice.Connection{
		Bootstrap:     c.Settings.Bootstrap,
		CommandConfig: c.Settings.CommandConfig,
		Context:       c.Settings.Context,
		VisibleOnly:   c.Scope.VisibleOnly,
	}
}

// Quote formats a suggested command with the connection flags, in quotes, for use within a sentence.
func (c *Connection) Quote(kind advice.Kind) string { return advice.Step{Kind: kind}.Quoted(c.Flags()) }
