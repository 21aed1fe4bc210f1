package fakekafka

import (
	"math"
	"slices"

	"observer-patch/test/framework/segment"
)

const gapSetting = "offset.gap"

var (
	gapProducer   = producer{producerID: math.MaxInt64}
	gaplessTopics = []string{OffsetsTopic, TransactionsTopic, "__share_group_state", "__remote_log_metadata"}
)

// skipOffsets lets an uncleanly elected leader begin its epoch with an abort marker at each end of the offset gap. The
// model's leaders recover at once, so they never write a second gap.
func (c *Cluster) skipOffsets(p *partition) {
	if !p.recovering {
		return
	}
	p.recovering = false

	if p.topic.gap < 0 || slices.Contains(gaplessTopics, p.topic.name) {
		return
	}

	l := p.logs[p.Leader]
	abort := segment.Record{Key: string(make([]byte, 4)), Value: string(make([]byte, 6))}
	for _, offset := range []int64{l.end, l.end + p.topic.gap - 1} {
		header := transactionalBatch(gapProducer, none, c.now())
		header.Attributes |= controlBit
		header.FirstOffset = offset
		header.PartitionLeaderEpoch = p.LeaderEpoch

		l.append(&batch{
			base:          offset,
			end:           offset + 1,
			epoch:         p.LeaderEpoch,
			timestamp:     header.MaxTimestamp,
			producer:      gapProducer,
			sequence:      none,
			transactional: true,
			marker:        &marker{},
			raw:           encodeBatch(header, []segment.Record{abort}),
		})
	}
}
