package drill

import (
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/recovery/txn"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// CoordinatorPartitions is the number of partitions of each internal topic in a random layout.
const CoordinatorPartitions = 2

// A transaction times out within a step or two, or outlasts the recovery. The latter needs a simulated clock.
const (
	shortTimeout = 8 * time.Second
	longTimeout  = 15 * time.Minute
)

// applications are two consumer groups, which read the orders and the ledger, and a producer that writes the ledger in
// transactions.
type applications struct {
	ledger   []Partition
	internal []Partition
	consumed []Partition
	groups   []*group
	payments *producer
	timeout  time.Duration

	// uncommitted are the values that were sent in a transaction whose commit was never requested.
	uncommitted map[string]bool
	// mayPublish is set if producers have gone on during an interrupted failover, so that a commit can precede an abort
	// marker. A command must then name the records. It is reset when the cluster is healthy again.
	mayPublish bool
	// published are the aborted values that a command has named. A reader that has passed them misses nothing.
	published []string
	// decisions has, for each value of a committed transaction, the coordinator's record of that.
	decisions map[string]segment.Record
	// hasMarker are the values whose commit marker has survived the incident.
	hasMarker map[string]bool
}

func newApplications() applications {
	return applications{
		uncommitted: map[string]bool{},
		decisions:   map[string]segment.Record{},
		hasMarker:   map[string]bool{},
	}
}

type group struct {
	Consumer
	spec fakekafka.ConsumerSpec
	// batchJob leaves the group after each run, so that it has only its committed offsets.
	batchJob bool
	seen     map[string]bool
}

type producer struct {
	Producer
	id string
	// open are the records of its transaction.
	open    recordSets
	commits int
}

func (d *drill) startApplications() {
	d.note("cluster", "groups and transactions")
	for _, topic := range []string{fakekafka.OffsetsTopic, fakekafka.TransactionsTopic} {
		d.internal = append(d.internal, d.createAssigned(topic, d.layout.CoordinatorPartitions, d.full, d.observers)...)
		d.cluster.SetTopicConfig(topic, "cleanup.policy", "compact")
	}
	d.ledger = d.createTopic("ledger", 2, d.full, d.observers)
	topics := []string{d.active[0].Topic, d.ledger[0].Topic}
	d.consumed = lo.Filter(d.partitions, func(p Partition, _ int) bool { return slices.Contains(topics, p.Topic) })
	for i, name := range []string{"billing", "audit"} {
		g := &group{seen: map[string]bool{}, batchJob: d.vary(3, "cluster", "a group without members")}
		g.spec = fakekafka.ConsumerSpec{
			Group:            name,
			Topics:           topics,
			ReadCommitted:    i == 0,
			Earliest:         d.vary(2, "cluster", "auto.offset.reset=earliest"),
			NoEpochs:         d.vary(2, "cluster", "a group without leader epochs"),
			ConsumerProtocol: d.random.IntN(3) == 0 && d.layout.Release >= "4.0",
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
		V2:              d.random.IntN(3) > 0 && d.layout.Release >= "4.0",
		Near:            near,
	}
	d.logf("# producer %+v", spec)
	return &producer{Producer: d.cluster.Producer(spec), id: id}
}

// work lets each application make some progress. It leaves no transaction open.
func (d *drill) work() {
	if d.payments != nil {
		d.send(d.payments)
		d.commit(d.payments)
		d.consume()
	}
}

// consume lets each group read what there is, and commit.
func (d *drill) consume() {
	d.settle()
	for _, g := range d.groups {
		for _, r := range g.Poll() {
			g.seen[r.Value] = true
			if g.spec.ReadCommitted && d.uncommitted[r.Value] && !d.mayPublish {
				d.violate(fmt.Errorf("%w: group %s has received %q at offset %d of %s-%d",
					ErrAbortedVisible, g.spec.Group, r.Value, r.Offset, r.Topic, r.Partition))
			}
		}
		if err := g.Commit(); err != nil {
			d.logf("# %s cannot commit: %v", g.spec.Group, err)
		}
		if g.batchJob {
			g.Close()
		}
	}
}

// send writes a record to each partition of the ledger. After an error, the producer gives its transaction up.
func (d *drill) send(p *producer) {
	d.settle()
	if p.open == nil {
		p.open = recordSets{}
	}
	for _, partition := range d.ledger {
		record := d.newRecord("", "")
		d.uncommitted[record.Value] = true
		if err := p.Send(partition.Topic, partition.Index, record); err != nil {
			p.open = nil
			return
		}
		// A leader takes a batch for a retry if a coordinator that has lost records hands out an epoch again.
		if d.repaired && len(d.missingFrom(partition, []string{record.Value}, brokers...)) > 0 {
			d.violate(fmt.Errorf("%w: the leader of %s acknowledges %q without writing it",
				ErrRecordsLost, partition, record.Value))
		}
		p.open[partition] = append(p.open[partition], record.Value)
	}
}

// commit ends the open transaction, if there is one. After an error, either outcome is right.
func (d *drill) commit(p *producer) {
	records := p.open
	p.open = nil
	if records == nil {
		return
	}
	for _, value := range slices.Concat(lo.Values(records)...) {
		delete(d.uncommitted, value)
	}
	err := p.Commit()
	d.logf("# %s commits %v: %v", p.id, records, err)
	if err != nil {
		return
	}
	p.commits++
	decision := d.lastDecision(p.id)
	for partition, values := range records {
		destroyed := missing(partition, values, brokers, d.onDisk)
		d.acknowledged[partition] = append(d.acknowledged[partition], values...)
		d.survivors[partition] = append(d.survivors[partition], lo.Without(values, destroyed...)...)
		for _, value := range values {
			d.decisions[value] = decision
		}
	}
}

func (d *drill) abort(p *producer) {
	if p.open != nil {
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

// transactionLog returns the records of all transaction coordinators that the brokers have.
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

// heedWarnings takes another transactional ID if a command has asked for that, and accepts the records that it names as
// wrongly published.
func (d *drill) heedWarnings(o outcome) {
	for _, t := range o.Published {
		d.acceptPublished(t)
	}
	if d.payments != nil && slices.Contains(o.Stuck, d.payments.id) {
		d.note("operator", "replaces a transactional ID")
		d.payments = d.newProducer(d.payments.id+"-2", fakekafka.Anywhere)
	}
}

// acceptPublished tolerates the aborted records that a command has listed, where no tool could have prevented them.
func (d *drill) acceptPublished(published txn.Published) {
	if !d.mayPublish {
		return
	}

	d.note("operator", "is told of published records")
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
