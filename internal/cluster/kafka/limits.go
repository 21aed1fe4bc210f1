package kafka

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The topic configurations by which a leader rejects a batch. Kafka 4.0 has removed timestampDifferenceKey (KIP-937).
const (
	maxMessageBytesKey     = "max.message.bytes"
	segmentBytesKey        = "segment.bytes"
	compressionTypeKey     = "compression.type"
	timestampTypeKey       = "message.timestamp.type"
	timestampBeforeKey     = "message.timestamp.before.max.ms"
	timestampAfterKey      = "message.timestamp.after.max.ms"
	timestampDifferenceKey = "message.timestamp.difference.max.ms"
)

var limitKeys = []string{
	maxMessageBytesKey, segmentBytesKey, timestampBeforeKey, timestampAfterKey, timestampDifferenceKey,
}

// Limits holds a topic's limits on the size and timestamps of produced batches.
type Limits struct {
	// Compression is the topic's compression.type. A leader checks a batch's size again after converting it.
	Compression string

	byKey map[string]int64
}

// ReadLimits returns the limits of a topic. It needs DESCRIBE_CONFIGS on the topic.
func (c *Client) ReadLimits(ctx context.Context, topic string) (Limits, error) {
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic,
		ResourceName: topic,
		ConfigNames:  append([]string{timestampTypeKey, compressionTypeKey}, limitKeys...),
	}}}
	resp, err := hedgedRequest(ctx, req, c.anyBroker, noCode[*kmsg.DescribeConfigsResponse])
	if err != nil {
		return Limits{}, err
	}
	if len(resp.Resources) != 1 {
		return Limits{}, errOmitted
	}

	values := map[string]string{}
	for _, config := range resp.Resources[0].Configs {
		if config.Value != nil {
			values[config.Name] = *config.Value
		}
	}

	limits := Limits{Compression: values[compressionTypeKey], byKey: map[string]int64{}}
	for key, value := range values {
		applies := key == maxMessageBytesKey || key == segmentBytesKey || values[timestampTypeKey] != "LogAppendTime"
		if n, err := strconv.ParseInt(value, 10, 64); err == nil && applies && n < math.MaxInt64 {
			limits.byKey[key] = n
		}
	}
	return limits, kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// Check returns an error if the topic would now reject a batch with the given size and timestamps. The error mentions
// the responsible setting. The timestamps may be zero.
func (l Limits) Check(bytes int, oldest, newest time.Time) error {
	needs := map[string]int64{maxMessageBytesKey: int64(bytes), segmentBytesKey: int64(bytes)}
	if !oldest.IsZero() {
		needs[timestampBeforeKey] = time.Since(oldest).Milliseconds()
		needs[timestampAfterKey] = time.Until(newest).Milliseconds()
		needs[timestampDifferenceKey] = max(needs[timestampBeforeKey], needs[timestampAfterKey])
	}

	for _, key := range limitKeys {
		if limit, isSet := l.byKey[key]; isSet && needs[key] > limit {
			return fmt.Errorf("its %s is %d, but must be at least %d", key, limit, needs[key])
		}
	}
	return nil
}
