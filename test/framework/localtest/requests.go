package localtest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/localkafka"
)

const (
	// patientTimeout is longer than the stalls that occur on a busy machine.
	patientTimeout = time.Minute
	// forwardTimeout limits requests that brokers forward to the controller, which hang if the quorum is lost.
	forwardTimeout = time.Second
)

// RequestPatiently is like [localkafka.Cluster.RequestBroker], but with a long timeout. Use it for a request that must
// not be retried.
func (c *Cluster) RequestPatiently(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	return c.requestAlone(ctx, broker, patientTimeout, req)
}

// requestAlone opens a separate connection, so that the request blocks no other, and no other's timeout can close it.
func (c *Cluster) requestAlone(
	ctx context.Context, broker int32, timeout time.Duration, req kmsg.Request,
) (kmsg.Response, error) {
	client, err := c.NewClient(kgo.SeedBrokers(c.Node(broker).Addr()), kgo.RequestRetries(0),
		kgo.RequestTimeoutOverhead(timeout), kgo.DisableClientMetrics(), kgo.ClientID(localkafka.DiagnosticID))
	if err != nil {
		return nil, fmt.Errorf("client of broker %d: %w", broker, err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := client.SeedBrokers()[0].Request(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("broker %d: %w", broker, err)
	}
	return resp, nil
}

// RequestAny tries the live brokers in turn, and returns the first response and the ID of its broker.
func (c *Cluster) RequestAny(ctx context.Context, req kmsg.Request) (kmsg.Response, int32, error) {
	return c.requestAny(func(broker int32) (kmsg.Response, error) { return c.RequestBroker(ctx, broker, req) })
}

func (c *Cluster) requestAny(send func(broker int32) (kmsg.Response, error)) (kmsg.Response, int32, error) {
	errs := []error{errors.New("no broker responded")}
	for _, id := range c.LiveBrokers() {
		resp, err := send(id)
		if err == nil {
			return resp, id, nil
		}
		errs = append(errs, err)
	}
	return nil, 0, errors.Join(errs...)
}

// brokerMetadata returns the metadata of a live broker, without topics.
func (c *Cluster) brokerMetadata(ctx context.Context) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, _, err := c.RequestAny(ctx, req)
	if err != nil {
		return nil, err
	}
	return resp.(*kmsg.MetadataResponse), nil
}
