package kafkatest

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
)

// EditResponses returns a transport that calls edit on the response to each request for a specific broker. Tests use it
// to inject errors and transient states that fakekafka does not model. edit must be safe for concurrent use.
func EditResponses(transport kafka.Transport, edit func(kmsg.Response)) kafka.Transport {
	return editingTransport{Transport: transport, edit: edit}
}

// On adapts a function for one type of response to [EditResponses].
func On[R kmsg.Response](edit func(R)) func(kmsg.Response) {
	return func(resp kmsg.Response) {
		if typed, matches := resp.(R); matches {
			edit(typed)
		}
	}
}

type editingTransport struct {
	kafka.Transport
	edit func(kmsg.Response)
}

func (t editingTransport) Broker(id int32) kmsg.Requestor {
	return editingBroker{broker: t.Transport.Broker(id), edit: t.edit}
}

type editingBroker struct {
	broker kmsg.Requestor
	edit   func(kmsg.Response)
}

func (b editingBroker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := b.broker.Request(ctx, req)
	if err == nil {
		b.edit(resp)
	}
	return resp, err
}
