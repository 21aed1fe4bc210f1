package smoke

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/localkafka"
)

// codecs lists Kafka's compression codecs, in the order of their IDs from 1 on. gzip's library is part of the JDK.
var codecs = []struct{ name, library string }{
	{"gzip", ""}, {"snappy", "libsnappyjava"}, {"lz4", "liblz4-java"}, {"zstd", "libzstd-jni"},
}

// checkCodecs makes a broker compress a record with each codec, and reads it back. options connect a client to it.
func (r *runtime) checkCodecs(ctx context.Context, broker int32, options ...kgo.Opt) error {
	client, err := kgo.NewClient(append(slices.Clip(options),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.DisableIdempotentWrite(),
		kgo.UnknownTopicRetries(-1), // the broker learns of a topic after the controller has created it
		kgo.MetadataMinAge(100*time.Millisecond),
		kgo.FetchMaxWait(100*time.Millisecond),
		kgo.RequestTimeoutOverhead(r.patience()),
	)...)
	if err != nil {
		return err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(ctx, r.patience())
	defer cancel()
	for i, codec := range codecs {
		if err := checkCodec(ctx, client, broker, codec.name, uint8(i+1)); err != nil {
			return fmt.Errorf("the broker cannot use %s: %w", codec.name, err)
		}
	}
	return nil
}

func checkCodec(ctx context.Context, client *kgo.Client, broker int32, name string, id uint8) error {
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = append(create.Topics,
		localkafka.Topic(name, [][]int32{{broker}}, "compression.type="+name, "min.insync.replicas=1"))
	created, err := create.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(created.Topics[0].ErrorCode); err != nil {
		return fmt.Errorf("create a topic: %w", err)
	}

	value := bytes.Repeat([]byte("a ledger entry; "), 100)
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: name, Value: value}).FirstErr(); err != nil {
		return err
	}
	client.AddConsumeTopics(name)
	fetched := client.PollFetches(ctx)
	if err := fetched.Err(); err != nil {
		return err
	}
	if r := fetched.Records(); len(r) == 0 || !bytes.Equal(r[0].Value, value) || r[0].Attrs.CompressionType() != id {
		return errors.New("the record has come back changed, or with another codec")
	}
	return nil
}
