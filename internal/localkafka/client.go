package localkafka

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// requestTimeout bounds a single request, so that an unresponsive broker fails fast.
const requestTimeout = 2 * time.Second

// DiagnosticID is the client ID that a patched broker continues to serve while it is cut off from the controller and
// rejects other clients; see ObserverIsolation.java.
const DiagnosticID = "observer-patch"

// RequestBroker sends req to the given broker, without retries. The caller must check the response's error codes.
func (c *Cluster) RequestBroker(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	cl, err := c.client(broker)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := cl.SeedBrokers()[0].Request(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("broker %d: %w", broker, err)
	}
	return resp, nil
}

func (c *Cluster) client(broker int32) (*kgo.Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cl, ok := c.clients[broker]; ok {
		return cl, nil
	}
	cl, err := c.NewClient(kgo.SeedBrokers(c.byID[broker].Addr()), kgo.RequestRetries(0),
		kgo.DialTimeout(requestTimeout), kgo.ClientID(DiagnosticID))
	if err != nil {
		return nil, fmt.Errorf("client of broker %d: %w", broker, err)
	}
	c.clients[broker] = cl
	return cl, nil
}

// NewClient returns a client with [Spec.ClientOpts] and the given options. The caller must close it.
func (c *Cluster) NewClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(slices.Concat(c.Spec.ClientOpts, opts)...)
}

// Admin returns a shared admin client, which is closed with the cluster. It avoids brokers that are paused or
// cut off.
func (c *Cluster) Admin() (*kadm.Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.admin == nil {
		cl, err := c.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.dialAdmin),
			kgo.RetryTimeout(20*time.Second), kgo.MetadataMinAge(100*time.Millisecond))
		if err != nil {
			return nil, fmt.Errorf("admin client: %w", err)
		}
		c.admin = cl
	}
	return kadm.NewClient(c.admin), nil
}

// adminConn is a connection whose writes fail while the broker is paused, stopped or cut off. The client then picks
// another broker, and the request cannot take effect later when the first broker resumes.
type adminConn struct {
	net.Conn
	broker *Node
}

func (c adminConn) Write(p []byte) (int, error) {
	if !c.broker.Responsive() {
		return 0, fmt.Errorf("broker %d is paused or stopped: %w", c.broker.ID, net.ErrClosed)
	}
	if c.broker.isCutOff() {
		return 0, fmt.Errorf("broker %d is cut off: %w", c.broker.ID, net.ErrClosed)
	}
	return c.Conn.Write(p)
}

func (c *Cluster) dialAdmin(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: requestTimeout}).DialContext(ctx, network, addr)
	i := slices.IndexFunc(c.Nodes, func(n *Node) bool { return n.Addr() == addr })
	if err != nil || i < 0 {
		return conn, err
	}
	return adminConn{conn, c.Nodes[i]}, nil
}

// Request sends req through the admin client, which routes and retries it.
func (c *Cluster) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if _, err := c.Admin(); err != nil {
		return nil, err
	}
	return c.admin.Request(ctx, req)
}

// Configure sets cluster-wide dynamic configs, like kafka-configs --entity-type brokers --entity-default. A nil
// value deletes the key.
func (c *Cluster) Configure(ctx context.Context, values map[string]*string) error {
	adm, err := c.Admin()
	if err != nil {
		return err
	}
	var changes []kadm.AlterConfig
	for _, name := range slices.Sorted(maps.Keys(values)) {
		change := kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: values[name]}
		if change.Value == nil {
			change.Op = kadm.DeleteConfig
		}
		changes = append(changes, change)
	}
	responses, err := adm.AlterBrokerConfigs(ctx, changes)
	if err != nil {
		return fmt.Errorf("configure %v: %w", slices.Sorted(maps.Keys(values)), err)
	}
	for _, a := range responses {
		if a.Err != nil {
			return fmt.Errorf("configure %v: %w (%s)", slices.Sorted(maps.Keys(values)), a.Err, a.ErrMessage)
		}
	}
	return nil
}

// Topic builds one topic of a CreateTopics request (KIP-4). assignment lists the replicas of each partition;
// settings are name=value.
func Topic(name string, assignment [][]int32, settings ...string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i, replicas := range assignment {
		t.ReplicaAssignment = append(t.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
	}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	return t
}

// listening returns nil if the node accepts TCP connections.
func (n *Node) listening(ctx context.Context) error {
	d := net.Dialer{Timeout: time.Second}
	conn, err := d.DialContext(ctx, "tcp", n.Addr())
	if err != nil {
		return fmt.Errorf("port of node %d: %w", n.ID, err)
	}
	return conn.Close()
}
