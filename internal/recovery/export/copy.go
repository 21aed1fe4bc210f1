package export

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// The headers that say where a copied record comes from. Numbers are decimal text.
const (
	TopicHeader     = "observer-patch.topic"
	PartitionHeader = "observer-patch.partition"
	OffsetHeader    = "observer-patch.offset"
	EpochHeader     = "observer-patch.epoch"
)

// minCopyLifetime is how long the destination's retention must keep the copies, so that consumers can read them.
const minCopyLifetime = time.Hour

// Copy writes exported records to a topic. Running it twice writes duplicates.
type Copy struct {
	// Counts holds the numbers of records in the export. Records of aborted and open transactions are counted, but are not
	// written to the destination.
	Counts
	// Written counts the records that the destination has acknowledged.
	Written int64 `json:"written"`
	// Present counts further records, which consumers can still read in the destination at their original offsets.
	Present int64 `json:"present,omitempty"`
	// ChangesPartitions is set if some records go to a different partition number, because the destination has fewer
	// partitions than the original topic.
	ChangesPartitions bool `json:"-"`

	source      Export
	client      *kafka.Client
	snapshot    *kafka.Snapshot
	destination *kafka.Topic
	limits      kafka.Limits
	// epochs caches the offsets of leader epochs in the destination. skipped holds the batches that it already has.
	epochs  map[epochKey]kafka.OffsetRange
	skipped map[position]bool
}

type epochKey struct{ partition, epoch int32 }

type position struct {
	epochKey
	offset int64
}

func positionOf(b exportedBatch) position {
	return position{epochKey{b.origin.Partition, b.Header.PartitionLeaderEpoch}, b.BaseOffset}
}

// Uncopied returns the export without the records that were already appended to their topics. A copy also skips those
// records in the remaining segments, because the segments of different replicas overlap.
func (e Export) Uncopied() Export {
	e.copied, e.Segments = lo.FilterReject(e.Segments, func(s Segment, _ int) bool { return s.Copied() })
	return e
}

// PlanCopy verifies the export, and checks that the destination would accept and retain every record. It returns an
// [errkind.Refused] error if not. It needs DESCRIBE_CONFIGS on the destination.
func (e Export) PlanCopy(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, destination string,
) (_ *Copy, err error) {
	if err := e.checkDestination(s, destination); err != nil {
		return nil, err
	}

	c := &Copy{source: e, client: client, snapshot: s, destination: s.Topic(destination)}
	if c.limits, err = client.ReadLimits(ctx, destination); err != nil {
		return nil, fmt.Errorf("read the configuration of %s: %w", destination, err)
	}

	c.epochs, c.skipped = map[epochKey]kafka.OffsetRange{}, map[position]bool{}
	earlier := Export{Dir: e.Dir, Segments: e.copied}.Where(func(s Segment) bool { return s.Topic == destination })
	err = earlier.readDistinct(ctx, func(b exportedBatch) error {
		c.skipped[positionOf(b)] = b.outcome.isVisible()
		return nil
	})
	if err != nil {
		return nil, err
	}

	err = e.readDistinct(ctx, func(b exportedBatch) error {
		if c.skipped[positionOf(b)] {
			return nil
		}
		if present, err := c.isPresent(ctx, b); present || err != nil {
			c.Present += int64(len(b.records))
			c.skipped[positionOf(b)] = true
			return err
		}
		c.add(b)
		if !b.outcome.isVisible() {
			return nil
		}
		c.ChangesPartitions = c.ChangesPartitions || c.partitionFor(b).Partition != b.origin.Partition
		if err := c.check(b); err != nil {
			return err
		}
		return c.encode(b, func(recordbatch.Batch) error { return nil })
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// isPresent reports whether consumers can read the batch in the destination. An export contains such batches as a
// precaution, or because their replica was elected or their transaction was committed afterwards.
func (c *Copy) isPresent(ctx context.Context, b exportedBatch) (_ bool, err error) {
	p, exists := health.Find(c.snapshot, c.partitionFor(b))
	if !exists || !p.HasLeader() || b.origin.Find(c.snapshot) != c.destination {
		return false, nil
	}

	// Two logs that have the same epoch at an offset have the same batch there (KIP-101).
	key := positionOf(b).epochKey
	offsets, cached := c.epochs[key]
	if !cached {
		offsets.Until, err = c.client.LeaderEpochEnd(ctx, p.Leader, p.PartitionID(), key.epoch)
		if err == nil && key.epoch > 0 {
			offsets.From, err = c.client.LeaderEpochEnd(ctx, p.Leader, p.PartitionID(), key.epoch-1)
		}
		c.epochs[key] = offsets
	}
	isInLog := max(offsets.From, p.Log(p.Leader).Start.Value) <= b.BaseOffset && b.LastOffset < offsets.Until
	if err != nil || !isInLog || !b.Is(recordbatch.Transactional) {
		return isInLog, err
	}

	leader, err := openLeader(ctx, c.client, c.snapshot, p.PartitionID())
	if err != nil {
		return false, err
	}
	rest := Transaction{Transaction: txn.Transaction{ProducerID: b.Header.ProducerID, FirstOffset: b.BaseOffset}}
	_, committed, err := rest.findEnd(ctx, leader)
	return committed, err
}

// Topics returns the exported topics to which their own records can be appended, and the other exported topics. It
// leaves out Kafka's internal topics.
func (e Export) Topics(s *kafka.Snapshot) (appendable, others []string) {
	topics := lo.Uniq(lo.FilterMap(e.Segments, func(s Segment, _ int) (string, bool) {
		return s.Topic, !textutil.IsInternal(s.Topic)
	}))
	return lo.FilterReject(topics, func(topic string, _ int) bool { return e.checkDestination(s, topic) == nil })
}

func (e Export) checkDestination(s *kafka.Snapshot, name string) error {
	t := s.Topic(name)
	onlySharesName := func(segment Segment) bool { return segment.Topic == name && segment.Find(s) == nil }
	switch {
	case t == nil:
		return errkind.Refused.Errorf("the topic %q does not exist; create it first, with retention.ms=-1, because the "+
			"copies keep their timestamps", name)
	case !t.HasConfig():
		return errkind.Refused.Errorf("the configuration of %s cannot be read: %s", name, textutil.JoinFirst(s.Missing))
	case KindOf(t) != Plain:
		return errkind.Refused.Errorf("%s cannot be the destination: %s. Copy the records to a new topic without "+
			"compaction", name, copyHazards[KindOf(t)])
	case slices.ContainsFunc(e.Segments, onlySharesName):
		return errkind.Refused.Errorf("%s contains records of another topic named %s, which was deleted or is not in "+
			"cluster %s. Check the connection, or copy the records to a topic with another name", e.Dir, name, s.ClusterID)
	}
	return nil
}

// partitionFor keeps the number of the original partition, unless the destination has too few partitions.
func (c *Copy) partitionFor(b exportedBatch) kafka.PartitionID {
	count := int32(max(1, len(c.destination.Partitions)))
	return kafka.PartitionID{Topic: c.destination.Name, Partition: b.origin.Partition % count}
}

// check returns an error if the batch's partition rejects writes, or if a timestamp is out of range.
func (c *Copy) check(b exportedBatch) error {
	id := c.partitionFor(b)
	if p, exists := health.Find(c.snapshot, id); !exists || p.WritesFail() {
		return advice.Refusef("%s does not accept writes; %s shows the next steps", id, advice.Step{Kind: advice.Status})
	}

	timestamps := lo.FilterMap(b.records, func(r recordbatch.Record, _ int) (time.Time, bool) {
		return time.UnixMilli(r.Timestamp).UTC(), r.Timestamp >= 0
	})
	if len(timestamps) == 0 {
		return c.checkLimits(0, time.Time{}, time.Time{})
	}
	oldest := slices.MinFunc(timestamps, time.Time.Compare)
	if !c.destination.Retains(time.Since(oldest) + minCopyLifetime) {
		return errkind.Refused.Errorf("the copies keep their timestamps, such as %s, so %s could delete them within an "+
			"hour; increase its retention.ms, or choose another topic", oldest.Format(time.RFC3339), id.Topic)
	}
	return c.checkLimits(0, oldest, slices.MaxFunc(timestamps, time.Time.Compare))
}

func (c *Copy) checkLimits(bytes int, oldest, newest time.Time) error {
	if err := c.limits.Check(bytes, oldest, newest); err != nil {
		return errkind.Refused.Errorf("%s would reject the records: %w. Increase that setting, or choose another topic",
			c.destination.Name, err)
	}
	return nil
}

// encode adds the origin headers to the records, and visits the resulting batch. The headers can make a batch too large
// for the destination, in which case it is split.
func (c *Copy) encode(b exportedBatch, visit visitor) error {
	records := slices.Clone(b.records)
	for i, r := range records {
		records[i].Headers = append(slices.Clip(r.Headers),
			kmsg.Header{Key: TopicHeader, Value: []byte(b.origin.Topic)},
			kmsg.Header{Key: PartitionHeader, Value: fmt.Append(nil, b.origin.Partition)},
			kmsg.Header{Key: OffsetHeader, Value: fmt.Append(nil, r.Offset)},
			kmsg.Header{Key: EpochHeader, Value: fmt.Append(nil, b.Header.PartitionLeaderEpoch)},
		)
	}
	header := recordbatch.WithCompression(b.DetachedHeader(), c.limits.Compression)
	encoded, err := recordbatch.Encode(header, records)
	if err != nil {
		return err
	}

	tooLarge := c.checkLimits(len(encoded.Raw), time.Time{}, time.Time{})
	if tooLarge == nil {
		return visit(encoded)
	}
	if len(records) == 1 {
		return tooLarge
	}
	for half := range slices.Chunk(b.records, (len(records)+1)/2) {
		b.records = half
		if err := c.encode(b, visit); err != nil {
			return err
		}
	}
	return nil
}

// Run produces the records in order, with acks=all and outside any transaction. It needs WRITE on the destination.
func (c *Copy) Run(ctx context.Context) error {
	var leader *kafka.ReplicaLog
	err := c.source.readDistinct(ctx, func(b exportedBatch) (err error) {
		if !b.outcome.isVisible() || c.skipped[positionOf(b)] {
			return nil
		}
		if id := c.partitionFor(b); leader == nil || leader.PartitionID != id {
			if leader, err = openLeader(ctx, c.client, c.snapshot, id); err != nil {
				return err
			}
		}

		return c.encode(b, func(encoded recordbatch.Batch) error {
			if _, err := leader.Append(ctx, encoded); err != nil {
				return fmt.Errorf("copy offset %d of %s: %w", b.BaseOffset, b.origin, err)
			}
			c.Written += encoded.Count()
			return nil
		})
	})
	if err != nil {
		return fmt.Errorf("%w. %s has acknowledged %s so far, which a second run would write again",
			err, c.destination.Name, textutil.Count(c.Written, "record"))
	}
	return nil
}

// MarkCopied records a successful run in the export; see [Segment.Copied].
func (c *Copy) MarkCopied() error {
	return c.source.Where(func(s Segment) bool { return s.Topic == c.destination.Name }).mark("copied")
}

// Kind is the purpose of a topic, inferred from its name and settings. It determines whether exported records can
// safely be appended after the topic's newer records.
type Kind string

// The kinds of topic.
const (
	Plain     Kind = "plain"
	Compacted Kind = "compacted"
	Streams   Kind = "streams"  // a changelog, repartition or join topic of Kafka Streams
	Connect   Kind = "connect"  // the configuration, offsets or status of Kafka Connect or MirrorMaker 2
	Schemas   Kind = "schemas"  // the log of a schema registry
	Internal  Kind = "internal" // the brokers' own state
)

var (
	streamsName = regexp.MustCompile(`.-.*(changelog|repartition|subscription-(registration|response).*-topic)$`)
	// Connect's topics can have any name. If this pattern misses such a topic, the topic is classified as Compacted, which
	// also prevents copying records to it.
	connectName = regexp.MustCompile(`(?i)(connect|mm2).*(config|offset|status)|\.checkpoints\.internal$`)
	schemasName = regexp.MustCompile(`^_.*schemas|^kafkasql-journal$`)
)

// KindOf classifies a topic.
func KindOf(t *kafka.Topic) Kind {
	switch {
	case textutil.IsInternal(t.Name):
		return Internal
	case streamsName.MatchString(t.Name):
		return Streams
	case t.Compacted && connectName.MatchString(t.Name):
		return Connect
	case schemasName.MatchString(t.Name):
		return Schemas
	case t.Compacted:
		return Compacted
	}
	return Plain
}

// copyHazards explains why exported records may only be copied to a [Plain] topic. Each text completes the sentence
// "TOPIC cannot be the destination: ...".
var copyHazards = map[Kind]string{
	Compacted: "it is compacted, so old records would replace newer values and bring back deleted keys",
	Streams:   "it is an internal topic of Kafka Streams, and old records would corrupt the application's state",
	Connect:   "it is an internal topic of Kafka Connect, and old records would make connectors skip or repeat data",
	Schemas:   "it belongs to a schema registry, which may have given the lost IDs to other schemas",
	Internal:  "it is an internal topic of the brokers",
}
