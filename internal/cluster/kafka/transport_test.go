package kafka

import (
	"context"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// failingBroker fails with each of its errors in turn, and then answers.
type failingBroker struct{ errs []error }

func (b *failingBroker) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if len(b.errs) == 0 {
		return req.ResponseKind(), nil
	}

	err := b.errs[0]
	b.errs = b.errs[1:]
	return nil, err
}

// Each case lists the request type, the errors of successive attempts, and the error that the caller receives. Only
// read requests are retried, and only after a closed connection.
func TestRetrying(t *testing.T) {
	discarded := &net.OpError{Op: "read", Err: net.ErrClosed}
	timeout := &net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}
	refused := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}

	for name, test := range map[string]struct {
		request kmsg.Key
		errs    []error
		want    error
	}{
		"a read is repeated":                     {kmsg.ListOffsets, []error{io.EOF}, nil},
		"the repetition uses the old connection": {kmsg.DescribeConfigs, []error{io.EOF, discarded}, nil},
		"a proxy closes every connection":        {kmsg.Metadata, []error{io.EOF, io.EOF, io.EOF}, io.EOF},
		"a change may have been applied":         {kmsg.WriteTxnMarkers, []error{io.EOF}, io.EOF},
		"the broker is unresponsive":             {kmsg.ListOffsets, []error{timeout}, timeout},
		"the broker is down":                     {kmsg.ListOffsets, []error{refused}, refused},
	} {
		t.Run(name, func(t *testing.T) {
			broker := retrying{broker: &failingBroker{errs: test.errs}, timeout: time.Hour}
			_, err := broker.Request(t.Context(), test.request.Request())
			assert.Equal(t, test.want, err)
		})
	}
}

func TestAReadWhoseTimeIsUpIsNotRepeated(t *testing.T) {
	broker := retrying{broker: &failingBroker{errs: []error{io.EOF}}, timeout: 0}
	_, err := broker.Request(t.Context(), kmsg.ListOffsets.Request())
	assert.Equal(t, io.EOF, err)
}

func TestThrottledFetchIsRepeated(t *testing.T) {
	// The second response is throttled too, but complete.
	responses := []*kmsg.FetchResponse{{ThrottleMillis: 1}, {ThrottleMillis: 1, Topics: []kmsg.FetchResponseTopic{{}}}}
	requests := 0
	broker := retrying{timeout: time.Hour, broker: requestorFunc(func() kmsg.Response {
		requests++
		return responses[requests-1]
	})}

	synctest.Test(t, func(t *testing.T) {
		resp, err := broker.Request(t.Context(), kmsg.Fetch.Request())
		assert.NoError(t, err)
		assert.Same(t, responses[1], resp)
	})
}
