// This file implements the Kafka applications that run during a drill, and records what they write and read.

package drill

import (
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/txn"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// CoordinatorPartitions is the number of partitions of each internal topic in a random layout.
const CoordinatorPartitions = 2

// The transaction timeouts. shortTimeout expires within one or two steps of the operator. longTimeout lasts longer than
// the recovery, and is used only with a simulated clock.
const (
	shortTimeout = 8 * time.Second
	longTimeout  = 15 * time.Minute
)

// applications holds a transactional producer that writes to the topic "ledger", and two consumer groups that read the
// topics "orders" and "ledger".
type applications struct {
	// The partitions of the topic "ledger", of Kafka's internal topics, and of the topics that the groups consume.
	ledger   []Partition
	internal []Partition
	consumed []Partition
	groups   []*group
	payments *producer
	timeout  time.Duration

	// uncommitted are the values that were sent in a transaction whose commit was never requested.
	uncommitted map[string]bool
	// holdExpired is set if the hold of a killed failover has expired. A later commit marker can then make aborted records
	// visible, which is tolerated only if observerctl reports those records. It is reset when the cluster is healthy
	// again.
	holdExpired bool
	// writtenAtFault is the number of records that were written before the last fault, and spanned lists the transactions
	// that a failover has found open since then.
	writtenAtFault int
	spanned        []*spanning
	// published lists the aborted values that observerctl has reported as visible. Consumers may skip them.
	published []string
	// decisions maps each value of a committed transaction to the coordinator's PrepareCommit record.
	decisions map[string]segment.Record
	// mayBeAborted contains the values whose commit was acknowledged after a hold had expired. A new coordinator can take
	// that request for the retry of an earlier commit, although the failover has aborted the transaction.
	mayBeAborted map[string]bool
	// hasMarker contains the values whose commit marker has survived the incident.
	hasMarker map[string]bool
}

func newApplications() applications {
	return applications{
		uncommitted:  map[string]bool{},
		decisions:    map[string]segment.Record{},
		mayBeAborted: map[string]bool{},
		hasMarker:    map[string]bool{},
	}
}

type group struct {
	Consumer
	spec fakekafka.ConsumerSpec
	// batchJob makes the consumer leave the group after each poll, so that it resumes from its committed offsets.
	batchJob bool
	seen     map[string]bool
	// processed holds the values that the group must not receive again; see [drill.checkReadOnce].
	processed map[string]bool
	rewinding bool
}

type producer struct {
	Producer
	id string
	// open holds the records of the current transaction.
	open    recordSets
	commits int
	// committing is set while the producer retries a commit. earlierDecision is the coordinator's last decision before it.
	committing      bool
	earlierDecision string
	// spanning is set if the current transaction was open during a failover.
	spanning *spanning
}

func (d *drill) startApplications() {
	d.recordEvent("cluster", "groups and transactions")
	for _, topic := range []string{fakekafka.OffsetsTopic, fakekafka.TransactionsTopic} {
		d.internal = append(d.internal, d.createAssigned(topic, d.layout.CoordinatorPartitions, d.full, d.observers)...)
		d.cluster.SetTopicConfig(topic, "cleanup.policy", "compact")
	}
	d.ledger = d.createTopic("ledger", 2, d.full, d.observers)
	topics := []string{d.active[0].Topic, d.ledger[0].Topic}
	d.consumed = lo.Filter(d.partitions, func(p Partition, _ int) bool { return slices.Contains(topics, p.Topic) })
	for i, name := range []string{"billing", "audit"} {
		g := &group{seen: map[string]bool{}, processed: map[string]bool{}}
		g.batchJob = d.vary(3, "cluster", "a group without members")
		g.spec = fakekafka.ConsumerSpec{
			Group:            name,
			Topics:           topics,
			ReadCommitted:    i == 0,
			Earliest:         d.vary(2, "cluster", "auto.offset.reset=earliest"),
			NoEpochs:         d.vary(2, "cluster", "a group without leader epochs"),
			ConsumerProtocol: d.random.IntN(3) == 0 && d.layout.Version >= "4.0",
		}
		d.logf("# group %+v, batch job: %t", g.spec, g.batchJob)
		g.Consumer = d.cluster.Consumer(g.spec)
		d.groups = append(d.groups, g)
	}
	d.timeout = shortTimeout
	if d.random.IntN(3) > 0 && d.hasSimulatedClock() {
		d.timeout = longTimeout
	}
	d.payments = d.newProducer("payments", fakekafka.Anywhere)
	d.consume()
}

func (d *drill) newProducer(id string, near int32) *producer {
	spec := fakekafka.ProducerSpec{
		TransactionalID: id,
		Timeout:         d.timeout,
		V2:              d.random.IntN(3) > 0 && d.layout.Version >= "4.0",
		Near:            near,
		RetriesCommit:   true,
	}
	d.logf("# producer %+v", spec)
	return &producer{Producer: d.cluster.Producer(spec), id: id}
}

// work lets each application make some progress.
func (d *drill) work() {
	if d.payments != nil {
		if d.payments.open == nil || d.written%3 == 0 { // usually, an open transaction is already complete
			d.send(d.payments)
		}
		d.commit(d.payments)
		d.consume()
	}
}

// consume lets each group read all available records and commit its offsets.
func (d *drill) consume() {
	d.settle()
	for _, g := range d.groups {
		records := g.Poll()
		for _, r := range records {
			g.seen[r.Value] = true
			if g.spec.ReadCommitted && d.uncommitted[r.Value] && !d.holdExpired {
				d.violate(fmt.Errorf("%w: group %s has received %q at offset %d of %s-%d",
					ErrAbortedVisible, g.spec.Group, r.Value, r.Offset, r.Topic, r.Partition))
			}
		}
		err := g.Commit()
		if err != nil {
			d.logf("# %s cannot commit: %v", g.spec.Group, err)
		}
		d.checkReadOnce(g, records, err == nil)
		if g.batchJob {
			g.Close()
		}
	}
}

// send writes a record to each partition of the ledger. After an error, the producer abandons its transaction.
func (d *drill) send(p *producer) {
	d.settle()
	if p.committing {
		return
	}
	if p.open == nil {
		p.open, p.spanning = recordSets{}, nil
	}
	for _, partition := range d.ledger {
		record := d.newRecord("", "")
		d.uncommitted[record.Value] = true
		if err := p.Send(partition.Topic, partition.Index, record); err != nil {
			p.open = nil
			return
		}
		// A coordinator that has lost records can assign a producer epoch twice. The leader then mistakes a new batch for a
		// retry, and acknowledges it without appending it.
		if d.failoverCompleted && len(d.missingFrom(partition, []string{record.Value}, brokers...)) > 0 {
			d.violate(fmt.Errorf("%w: the leader of %s acknowledges %q without writing it",
				ErrRecordsLost, partition, record.Value))
		}
		p.open[partition] = append(p.open[partition], record.Value)
	}
}

// commit commits the open transaction, if any. If the commit returns an error, the checks accept both a committed and
// an aborted transaction.
func (d *drill) commit(p *producer) {
	records := p.open
	p.open = nil
	if records == nil {
		return
	}
	for _, value := range slices.Concat(lo.Values(records)...) {
		delete(d.uncommitted, value)
	}
	if !p.committing && d.isSimulated() {
		p.earlierDecision = d.lastDecision(p.id).Value
	}
	wasRetried := p.committing
	err := p.Commit()
	p.committing = kerr.IsRetriable(err) && d.isSimulated() // a real client has already retried
	if p.committing {
		p.open = records
		return
	}
	d.logf("# %s commits %v: %v", p.id, records, err)
	if err != nil {
		return
	}
	p.commits++
	if slices.Contains(d.spanned, p.spanning) {
		d.checkComplete(p.spanning)
	}
	decision := d.lastDecision(p.id)
	for partition, values := range records {
		destroyed := missing(partition, values, brokers, d.onDisk)
		d.acknowledged[partition] = append(d.acknowledged[partition], values...)
		d.survivors[partition] = append(d.survivors[partition], lo.Without(values, destroyed...)...)
		for _, value := range values {
			d.decisions[value], d.mayBeAborted[value] = decision, d.holdExpired && wasRetried
		}
	}
}

func (d *drill) abort(p *producer) {
	if p.open != nil && !p.committing {
		d.logf("# %s aborts %v: %v", p.id, p.open, p.Abort())
		p.open = nil
	}
}

// lastDecision returns the newest record in which a coordinator has decided to commit for a transactional id.
func (d *drill) lastDecision(id string) (last segment.Record) {
	var newest int64
	for _, r := range d.transactionLog(brokers, d.cluster.Records) {
		var key kmsg.TxnMetadataKey
		var value kmsg.TxnMetadataValue
		if key.ReadFrom([]byte(r.Key)) != nil || key.TransactionalID != id || value.ReadFrom([]byte(r.Value)) != nil {
			continue
		}
		if value.State == kmsg.TransactionStatePrepareCommit && value.LastUpdateTimestamp > newest {
			newest = value.LastUpdateTimestamp
			last = r
		}
	}
	return last
}

// transactionLog returns all records of __transaction_state that are stored on the given brokers.
func (d *drill) transactionLog(ids []int32, read reader) (records []segment.Record) {
	for _, p := range d.internal {
		for _, id := range ids {
			if p.Topic == fakekafka.TransactionsTopic {
				records = append(records, read(p.Topic, p.Index, id)...)
			}
		}
	}
	return records
}

// restartProducer abandons the open transaction.
func (d *drill) restartProducer() {
	if d.payments != nil {
		d.payments = d.newProducer(d.payments.id, fakekafka.Anywhere)
	}
}

// applyWarnings reacts to a command's output as an application's owner would. It accepts the aborted records that are
// reported as visible, and replaces a transactional ID that is reported as stuck.
func (d *drill) applyWarnings(o outcome) {
	for _, t := range o.Published {
		d.acceptPublished(t)
	}
	if d.payments != nil && slices.Contains(o.Stuck, d.payments.id) {
		d.recordEvent("operator", "replaces a transactional ID")
		d.payments = d.newProducer(d.payments.id+"-2", fakekafka.Anywhere)
	}
}

// acceptPublished tolerates aborted records that a command has reported as visible to read_committed consumers, but
// only if observerctl could not have prevented that; see holdExpired.
func (d *drill) acceptPublished(published txn.Published) {
	if !d.holdExpired {
		return
	}

	d.recordEvent("operator", "is told of published records")
	records, _, _ := d.cluster.ReadCommitted(published.Topic, published.Partition) // on an error, a later check fails
	for _, r := range records {
		if d.uncommitted[r.Value] && published.FirstOffset <= r.Offset && r.Offset < published.MarkerOffset {
			delete(d.uncommitted, r.Value)
			d.published = append(d.published, r.Value)
		}
	}
}

// restartConsumers makes some groups forget their positions.
func (d *drill) restartConsumers() {
	for _, g := range d.groups {
		if d.vary(3, "incident", "a consumer restarts") {
			g.Close()
		}
	}
}

// someApplicationTopics picks each topic that the applications use with a probability of one half.
func (d *drill) someApplicationTopics() []string {
	topics := lo.Uniq(lo.Map(slices.Concat(d.consumed, d.internal), func(p Partition, _ int) string { return p.Topic }))
	return lo.Filter(topics, func(string, int) bool { return d.random.IntN(2) == 0 })
}
