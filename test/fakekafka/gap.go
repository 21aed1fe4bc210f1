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

// skipOffsets creates the offset gap after an unclean election. The new leader skips observer.offset.gap offsets, so
// that new records do not reuse the offsets of lost records. It writes an abort marker at each end of the gap. In this
// model a leader recovers immediately, so it never writes two gaps for one election.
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
