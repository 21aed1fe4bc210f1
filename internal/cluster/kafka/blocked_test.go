package kafka_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/kafkatest"
)

func TestNoRequestQueuesBehindOneForASilentController(t *testing.T) {
	cluster := fakekafka.New(fakekafka.Spec{Racks: []string{"a"}})
	bootstrap, err := cluster.Listen(t.Context())
	require.NoError(t, err)
	client, err := kafka.Connect(kafka.Settings{Bootstrap: []string{bootstrap}, Timeouts: kafkatest.Patient}, nil)
	require.NoError(t, err)
	defer client.Close()

	abandoned, abandon := context.WithCancel(t.Context())
	defer abandon()
	cluster.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if req.Key() == kmsg.DescribeQuorum.Int16() && abandoned.Err() == nil {
			abandon()
			<-t.Context().Done()
		}
		return nil
	})
	_, err = client.Ask(abandoned, 1, kafka.DescribeQuorumRequest())
	require.ErrorIs(t, err, context.Canceled)

	ctx, cancel := context.WithTimeout(t.Context(), kafkatest.Patient.Request/5)
	defer cancel()
	_, err = client.Snapshot(ctx)
	require.NoError(t, err)
	require.NoError(t, client.UpdateObservers(ctx, kafka.ConfigUpdates{"observer.broker.ids": new("")}))
}
