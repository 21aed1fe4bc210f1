// Package kafka is the Kafka protocol client of observerctl. It reads brokers, partitions and log positions into a
// [Snapshot], and alters the observer configuration. It makes no operational decisions.
//
// An observer is a replica that fetches from the leader but stays out of the ISR. All other replicas are full replicas.
// A note is state that observerctl stores in the cluster's dynamic configuration; see [NotePrefix].
package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"observer-patch/internal/cluster/kafka/auth"
)

// An unresponsive broker keeps its connections open, so requests time out early and are retried elsewhere.
const (
	requestTimeout = 8 * time.Second
	requestRetries = 5
	retryTimeout   = 50 * time.Second
	retryBackoff   = 200 * time.Millisecond
)

// The client software name and version that are sent to brokers (KIP-511). A patched broker that is cut off from the
// controllers can reject other clients, but still serves this name; see ObserverIsolation.java.
const (
	softwareName    = "observer-patch"
	softwareVersion = "unknown"
)

// Timeouts specify how long a [Client] waits for a broker. Zero selects the default. Tests on the real clock extend
// them, because a process that gets no processor time looks like a broker that does not respond.
type Timeouts struct {
	// Request is how long a broker may take to respond, at most 15 minutes.
	Request time.Duration
	// Controller bounds the requests that brokers forward to the controller.
	Controller time.Duration
	// Straggler is how long a snapshot waits for the other brokers once one has responded.
	Straggler time.Duration
}

// RoutineTimeouts are for commands that do not respond to an outage. They give a busy node the whole request timeout
// before it counts as unresponsive. The default timeouts are shorter, so that waiting for dead nodes does not prolong
// an outage.
var RoutineTimeouts = Timeouts{Controller: requestTimeout, Straggler: requestTimeout}

func (t Timeouts) request() time.Duration    { return cmp.Or(t.Request, requestTimeout) }
func (t Timeouts) controller() time.Duration { return cmp.Or(t.Controller, controllerTimeout) }
func (t Timeouts) straggler() time.Duration  { return cmp.Or(t.Straggler, hedgeAttempts*hedgeDelay) }

// Client is a connection pool for one cluster. It is safe for concurrent use, and must be closed.
type Client struct {
	transport Transport
	seeds     []string
	principal string
	settings  Settings
	lastRacks map[int32]string
	scope     Scope
	// lastVisibility is the last result of [Client.visibility].
	lastVisibility atomic.Pointer[datedVisibility]
	// reached is the broker that [Client.reach] found last. brokerCount is the number of live brokers at that time.
	reached     atomic.Pointer[int32]
	brokerCount atomic.Int64
	// forwarder is the last broker that was seen to reach the KRaft controller.
	forwarder atomic.Pointer[int32]
	// discovered is the last result of [Client.discover], or nil if the KRaft controller was not reached afterwards.
	discovered atomic.Pointer[kmsg.MetadataResponse]
}

// Connect returns a client for the cluster, without dialing yet. It fails on invalid or unsupported security settings,
// and calls warn for those that weaken security.
func Connect(s Settings, warn func(string)) (*Client, error) {
	opts, principal, err := s.options(warn)
	if err != nil {
		return nil, err
	}

	backoff := func(int) time.Duration { return retryBackoff }
	opts = append(opts,
		kgo.MaxVersions(kversion.Stable()),
		kgo.SoftwareNameAndVersion(softwareName, softwareVersion),
		kgo.RequestRetries(requestRetries),
		kgo.RetryBackoffFn(backoff),
		kgo.RetryTimeout(retryTimeout),
		kgo.DisableClientMetrics(),
		// A proxy in front of a stopped broker accepts a connection and then closes it. By default, kgo interprets that as a
		// wrong security setting, and does not try another broker.
		kgo.AlwaysRetryEOF(),
	)
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return nil, err
	}

	seeds, _ := cl.OptValue(kgo.SeedBrokers).([]string)
	transport := network{Client: cl, requestTimeout: s.Timeouts.request()}
	return &Client{transport: transport, seeds: seeds, principal: principal, settings: s}, nil
}

// Name returns the cluster's name for messages, which is the context name or else the bootstrap servers.
func (c *Client) Name() string { return cmp.Or(c.settings.Context, c.address()) }

// address returns the bootstrap servers, as Kafka's own tools take them.
func (c *Client) address() string { return strings.Join(c.seeds, ",") }

func (c *Client) login() Login { return Login{Address: c.address(), Principal: c.principal} }

// Close closes all connections.
func (c *Client) Close() { c.transport.Close() }

// errClosed replaces the text of [kgo.ErrFirstReadEOF], which suggests only TLS and SASL as causes.
var errClosed = errors.New("the connection was closed, as a proxy does when its broker is down or waits for a quorum")

// isClosedConnection reports whether a request has failed because its connection was closed. Depending on timing, the
// error is an EOF or a connection reset. A request that was queued behind another request gets an unexported kgo error
// instead.
func isClosedConnection(err error) bool {
	for _, closed := range []error{io.EOF, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, closed) {
			return true
		}
	}

	_, isFirstRead := errors.AsType[*kgo.ErrFirstReadEOF](err)
	_, hasOtherCause := errors.AsType[net.Error](err) // such as a timeout or a failed lookup
	return isFirstRead || kgo.IsRetryableBrokerErr(err) && !hasOtherCause
}

// explainUnreachable adds the bootstrap servers and the likely cause to a failed Metadata request.
func (c *Client) explainUnreachable(err error) error {
	where := strings.Join(c.seeds, ", ")
	if c.settings.Context != "" {
		where = fmt.Sprintf("context %q (%s)", c.settings.Context, where)
	}
	if errors.Is(err, kerr.IllegalSaslState) {
		return fmt.Errorf("%s does not expect SASL; is it the port of a controller?", where)
	}
	if _, refused := errors.AsType[*kerr.Error](err); refused {
		return fmt.Errorf("%s rejects this client: %w", where, err)
	}

	var reason syscall.Errno
	var dns *net.DNSError
	var unknown x509.UnknownAuthorityError
	switch {
	case errors.As(err, &unknown):
		err = errors.New("the certificate is signed by an unknown authority; " +
			"specify a trust store with ssl.truststore.location in --command-config")
	case isLoginFailure(err):
		return fmt.Errorf("cannot log in to %s: %w", where, err)
	case isClosedConnection(err) && c.brokerCount.Load() > 0: // an earlier request succeeded, so TLS and SASL are right
		err = errClosed
	case isClosedConnection(err):
		err = fmt.Errorf("%w. Try another broker, or check whether this port expects TLS or SASL (--command-config) "+
			"or belongs to a controller", errClosed)
	case errors.As(err, &dns):
		err = fmt.Errorf("no address for %s", dns.Name)
	case errors.As(err, &reason):
		err = reason
	case errors.Is(err, context.DeadlineExceeded):
		err = errors.New("request timed out")
	}

	hint := ""
	if len(c.seeds) == 1 && errors.As(err, &reason) {
		hint = "; if this broker is down, specify another one"
	}
	return fmt.Errorf("cannot reach any broker of %s: %w%s", where, err, hint)
}

// Ask sends a request to the given broker, and never tries another broker. A request that changes something is sent
// only once.
func (c *Client) Ask(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	resp, err := c.transport.Broker(broker).Request(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("broker %d: %w", broker, err)
	}
	return resp, nil
}

// isRetriable reports whether err is a network error or a retriable Kafka error. Authentication and TLS failures are
// permanent.
func isRetriable(err error) bool {
	if kafkaErr, ok := errors.AsType[*kerr.Error](err); ok {
		return kafkaErr.Retriable
	}
	return err != nil && !errors.Is(err, context.Canceled) && !isLoginFailure(err)
}

// maySucceedElsewhere reports whether to try another broker after err. Each broker has its own certificate, trust store
// and list of users.
func maySucceedElsewhere(err error) bool {
	return isRetriable(err) || isLoginFailure(err) || errors.Is(err, kerr.SaslAuthenticationFailed) ||
		errors.Is(err, kerr.UnsupportedSaslMechanism)
}

// isLoginFailure reports whether a broker has responded, but TLS or the client's side of SASL has failed.
func isLoginFailure(err error) bool {
	// crypto/tls does not export the type of the alerts that it receives, such as "expired certificate".
	op, isOp := errors.AsType[*net.OpError](err)
	alert := isOp && op.Op == "remote error"
	_, sasl := errors.AsType[*auth.LoginError](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	return alert || sasl || untrusted || notTLS
}

// Reason formats err for operators. A Kafka error is shown by its protocol name. For an authorization failure, the text
// also includes the required ACL, such as "READ on the topics".
func Reason(err error, acl string) string {
	if _, closed := errors.AsType[*kgo.ErrFirstReadEOF](err); closed {
		return errClosed.Error()
	}

	kafkaErr, ok := errors.AsType[*kerr.Error](err)
	if !ok {
		return err.Error()
	}
	switch kafkaErr.Code {
	case kerr.ClusterAuthorizationFailed.Code, kerr.TopicAuthorizationFailed.Code:
		return kafkaErr.Message + ": you need " + acl
	}
	return kafkaErr.Message
}

// AskEach calls ask for all brokers concurrently, so that their round trips overlap, and returns the results by broker.
func AskEach[R any](brokers []int32, ask func(broker int32) R) map[int32]R {
	results := make(map[int32]R, len(brokers))
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range brokers {
		wg.Go(func() {
			result := ask(id)
			mu.Lock()
			defer mu.Unlock()
			results[id] = result
		})
	}
	wg.Wait()
	return results
}
