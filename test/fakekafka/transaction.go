package fakekafka

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework/segment"
)

// transaction is the state of a transactional ID, decoded from its latest record in [TransactionsTopic].
type transaction struct {
	kmsg.TxnMetadataValue
	id string
	// record is the batch that contains that record, or nil if the ID is unknown.
	record *batch
}

func (t *transaction) producer() producer {
	return producer{producerID: t.ProducerID, producerEpoch: t.ProducerEpoch}
}

func (t *transaction) isPrepared() bool {
	return t.State == kmsg.TransactionStatePrepareCommit || t.State == kmsg.TransactionStatePrepareAbort
}

func (t *transaction) partitions() (names []TopicPartition) {
	for _, topic := range t.Topics {
		for _, index := range topic.Partitions {
			names = append(names, TopicPartition{Topic: topic.Topic, Partition: index})
		}
	}
	return names
}

func (t *transaction) add(name TopicPartition) {
	i := slices.IndexFunc(t.Topics, func(topic kmsg.TxnMetadataValueTopic) bool { return topic.Topic == name.Topic })
	if i < 0 {
		i = len(t.Topics)
		t.Topics = append(t.Topics, kmsg.TxnMetadataValueTopic{Topic: name.Topic})
	}
	t.Topics[i].Partitions = append(t.Topics[i].Partitions, name.Partition)
}

// transactions reads the coordinator's log, and returns the state of each transactional ID. It models
// TransactionStateManager.loadTransactionMetadata.
func (l leader) transactions() map[string]transaction {
	loaded := map[string]transaction{}
	seen := map[string]bool{}
	for _, b := range slices.Backward(l.log().batches) {
		for _, r := range slices.Backward(b.records) {
			if seen[r.Key] {
				continue
			}

			var key kmsg.TxnMetadataKey
			t := transaction{record: b}
			if decodeRecord(r, 0, &key, &t.TxnMetadataValue) {
				t.id = key.TransactionalID
				loaded[t.id] = t
				seen[r.Key] = true
			}
		}
	}
	return loaded
}

func (l leader) transition(t transaction, state kmsg.TransactionState) *kerr.Error {
	t.State = state
	t.LastUpdateTimestamp = l.view.now()
	return l.store(encodeRecord(&kmsg.TxnMetadataKey{TransactionalID: t.id}, &t.TxnMetadataValue))
}

// fence aborts an ongoing transaction with a new epoch, so that its producer cannot continue.
func (l leader) fence(t transaction) *kerr.Error {
	t.ProducerEpoch++
	return l.transition(t, kmsg.TransactionStatePrepareAbort)
}

// initProducer assigns a producer ID and a new epoch to a transactional ID. If a transaction is ongoing, it starts to
// abort it and returns an error. It models TransactionCoordinator.handleInitProducerId.
func (l leader) initProducer(id string, timeoutMs int32) (producer, *kerr.Error) {
	t := l.transactions()[id]
	t.id = id
	t.ProducerEpoch = l.epochToFence(t)
	switch {
	case t.State == kmsg.TransactionStateOngoing:
		return producer{}, cmp.Or(l.fence(t), kerr.ConcurrentTransactions)
	case t.isPrepared():
		return producer{}, kerr.ConcurrentTransactions
	case t.record == nil || t.ProducerEpoch >= lastEpoch:
		l.view.producers++
		t.Default()
		t.ProducerID = l.view.producers
		t.ProducerEpoch = 0
	default:
		t.ProducerEpoch++
	}
	t.TimeoutMillis = timeoutMs
	t.StartTimestamp = none
	return t.producer(), l.transition(t, kmsg.TransactionStateEmpty)
}

func (c *Cluster) initProducerID(to route, req *kmsg.InitProducerIDRequest) kmsg.Response {
	if req.TransactionalID == nil {
		c.producers++
		return &kmsg.InitProducerIDResponse{ProducerID: c.producers}
	}
	if c.denies(kmsg.ACLResourceTypeTransactionalId, *req.TransactionalID, kmsg.ACLOperationWrite) {
		return &kmsg.InitProducerIDResponse{ErrorCode: kerr.TransactionalIDAuthorizationFailed.Code}
	}
	if req.TransactionTimeoutMillis <= 0 {
		return &kmsg.InitProducerIDResponse{ErrorCode: kerr.InvalidTransactionTimeout.Code}
	}
	l, err := c.leaderFor(to, c.partitionFor(TransactionsTopic, *req.TransactionalID))
	if err != nil {
		return &kmsg.InitProducerIDResponse{ErrorCode: kerr.NotCoordinator.Code}
	}
	p, err := l.initProducer(*req.TransactionalID, req.TransactionTimeoutMillis)
	return &kmsg.InitProducerIDResponse{ProducerID: p.producerID, ProducerEpoch: p.producerEpoch, ErrorCode: code(err)}
}

func (c *Cluster) describeTransactions(to route, req *kmsg.DescribeTransactionsRequest) kmsg.Response {
	resp := &kmsg.DescribeTransactionsResponse{}
	for _, id := range req.TransactionalIDs {
		out := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id, ErrorCode: kerr.NotCoordinator.Code}
		if l, err := c.leaderFor(to, c.partitionFor(TransactionsTopic, id)); err == nil {
			t := l.transactions()[id]
			out.ErrorCode, out.ProducerID, out.ProducerEpoch = 0, t.ProducerID, t.ProducerEpoch
			out.State = t.State.String()
			for _, topic := range t.Topics {
				out.Topics = append(out.Topics,
					kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: topic.Topic, Partitions: topic.Partitions})
			}
		}
		resp.TransactionStates = append(resp.TransactionStates, out)
	}
	return resp
}

// listTransactions handles ListTransactions without filters.
func (c *Cluster) listTransactions(to route) kmsg.Response {
	resp := &kmsg.ListTransactionsResponse{}
	for p := range c.partitions() {
		if l, err := c.leaderFor(to, p.name()); err == nil && p.topic.name == TransactionsTopic {
			for id, t := range l.transactions() {
				resp.TransactionStates = append(resp.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
					TransactionalID: id, ProducerID: t.ProducerID, TransactionState: t.State.String(),
				})
			}
		}
	}
	return resp
}

// decision identifies a prepared commit or abort. It includes the coordinator epoch, because a new coordinator sends
// all markers again.
type decision struct {
	record           *batch
	coordinatorEpoch int32
}

// delivery tracks which partitions have received the marker of a [decision]. It models TransactionMarkerChannelManager.
type delivery struct {
	done []TopicPartition
	// canceled is set once a leader has rejected a marker as outdated.
	canceled bool
	// parkedOn is the broker that has failed to record the completion, or none. Kafka retries that only after the broker
	// has sent another marker.
	parkedOn int32
}

// coordinateTransactions lets all coordinators send pending markers and abort expired transactions.
func (c *Cluster) coordinateTransactions() {
	for c.changed {
		c.changed = false
		c.nextTimeout = time.Time{}
		for _, view := range c.views() {
			t := view.topic(TransactionsTopic)
			if t == nil {
				continue
			}
			for _, p := range t.partitions {
				if view.online(p, p.Leader) && c.viewOf(p.Leader) == view {
					leader{partition: p, view: view}.coordinate()
				}
			}
		}
	}
}

func (l leader) coordinate() {
	loaded := l.transactions()
	for _, id := range slices.Sorted(maps.Keys(loaded)) {
		t := loaded[id]
		timeout := time.UnixMilli(t.StartTimestamp + int64(t.TimeoutMillis))
		switch {
		case t.record.epoch == l.LeaderEpoch && t.record.end > l.log().highWatermark: // not yet replicated
		case t.isPrepared():
			l.complete(t)
		case t.State != kmsg.TransactionStateOngoing:
		case time.Now().After(timeout):
			t.ProducerEpoch = l.epochToFence(t)
			_ = l.fence(t) // a failure is retried after the next change to the cluster
		case l.view.nextTimeout.IsZero() || timeout.Before(l.view.nextTimeout):
			l.view.nextTimeout = timeout
		}
	}
}

// complete sends the markers that are still due, and then records that the transaction has ended.
func (l leader) complete(t transaction) {
	key := decision{record: t.record, coordinatorEpoch: l.LeaderEpoch}
	progress := cmp.Or(l.view.deliveries[key], &delivery{parkedOn: none})
	l.view.deliveries[key] = progress
	m := marker{commit: t.State == kmsg.TransactionStatePrepareCommit, coordinatorEpoch: l.LeaderEpoch}
	for _, name := range t.partitions() {
		if progress.canceled || slices.Contains(progress.done, name) {
			continue
		}
		if p := l.view.partition(name.Topic, name.Partition); l.view.spec.SkipsMarkers && p != nil && p.Leader == none {
			progress.done = append(progress.done, name)
			continue
		}
		destination, err := l.view.leaderFrom(l.Leader, name)
		if err != nil || destination.log().highWatermark < destination.log().end {
			continue // a marker would time out, and every retry would add another
		}
		if destination.holds("markers", fmt.Sprint(t.ProducerID)) {
			l.view.nextTimeout = time.Now() // the hold can expire without a change to the cluster
			continue
		}
		switch destination.appendMarker(t.producer(), m) {
		case nil:
			progress.done = append(progress.done, name)
			for _, other := range l.view.deliveries {
				if other.parkedOn == l.Leader {
					other.parkedOn = none
				}
			}
		case kerr.InvalidProducerEpoch, kerr.TransactionCoordinatorFenced:
			progress.canceled = true
		}
	}
	if len(progress.done) < len(t.partitions()) || progress.parkedOn != none {
		return
	}
	t.Topics = nil // as TransactionMetadata.prepareComplete does
	completed := kmsg.TransactionStateCompleteAbort
	if m.commit {
		completed = kmsg.TransactionStateCompleteCommit
	}
	if l.transition(t, completed) != nil {
		progress.parkedOn = l.Leader
	}
}

// ProducerSpec describes a transactional producer.
type ProducerSpec struct {
	TransactionalID string
	// Timeout is transaction.timeout.ms, by default a minute.
	Timeout time.Duration
	// V2 ends each transaction with a new epoch (KIP-890), as Java clients do from Kafka 4.0 on.
	V2 bool
	// Near is a broker ID. The producer uses that broker's metadata and network connectivity. The default is [Anywhere].
	Near int32
	// ClockAhead is added to the timestamps of its records.
	ClockAhead time.Duration
	// RetriesCommit keeps the transaction open if Commit returns a retriable error, so that the caller can repeat it.
	RetriesCommit bool
}

// Producer simulates a transactional producer. It does not retry, and returns errors of type [kerr.Error]. After an
// error, the outcome of the transaction is unknown, and the next write starts over with InitProducerId, as a restarted
// application does.
//
//	p := c.NewProducer(fakekafka.ProducerSpec{TransactionalID: "payments"})
//	p.Send("orders", 0, record)
//	c.PauseTopics(4, "orders")
//	p.Commit() // broker 4 has the record and the decision, but no marker
type Producer struct {
	cluster *Cluster
	spec    ProducerSpec
	producer
	sequences map[TopicPartition]int32 // nil until it is initialized
	added     []TopicPartition
}

// NewProducer returns a producer that has not yet contacted the cluster.
func (c *Cluster) NewProducer(spec ProducerSpec) *Producer {
	spec.Timeout = cmp.Or(spec.Timeout, time.Minute)
	return &Producer{cluster: c, spec: spec}
}

// Send writes one batch, and begins a transaction if there is none.
func (p *Producer) Send(topic string, partition int32, records ...segment.Record) error {
	defer p.cluster.lock()()
	return p.check(p.send(TopicPartition{Topic: topic, Partition: partition}, records...))
}

// SendOffset commits an offset of a group, without a leader epoch, as part of the transaction.
func (p *Producer) SendOffset(group, topic string, partition int32, offset int64) error {
	defer p.cluster.lock()()
	name := TopicPartition{Topic: topic, Partition: partition}
	record := offsetRecord(group, name, position{offset: offset, epoch: none}, p.cluster.now())
	return p.check(p.send(p.cluster.partitionFor(OffsetsTopic, group), record))
}

// Commit commits the transaction, and returns once the coordinator has stored the decision. The coordinator writes the
// markers as soon as the partitions are available.
func (p *Producer) Commit() error {
	defer p.cluster.lock()()
	err := p.end(kmsg.TransactionStatePrepareCommit)
	if err != nil && err.Retriable && p.spec.RetriesCommit {
		return err
	}
	return p.check(err)
}

// Abort is like [Producer.Commit], but aborts the transaction.
func (p *Producer) Abort() error {
	defer p.cluster.lock()()
	return p.check(p.end(kmsg.TransactionStatePrepareAbort))
}

// Init gets a producer ID and epoch from the coordinator. Calling it is optional, because the first write does the
// same.
func (p *Producer) Init() error {
	defer p.cluster.lock()()
	return p.check(p.initialize())
}

func (p *Producer) check(err *kerr.Error) error {
	if err != nil {
		p.sequences = nil
		p.added = nil
	}
	return asError(err)
}

func (p *Producer) coordinator() (leader, transaction, *kerr.Error) {
	l, err := p.cluster.coordinatorNear(p.spec.Near, TransactionsTopic, p.spec.TransactionalID)
	if err != nil {
		return l, transaction{}, err
	}
	if l.holdsTransactionalID(p.spec.TransactionalID) {
		return l, transaction{}, kerr.CoordinatorLoadInProgress
	}
	return l, l.transactions()[p.spec.TransactionalID], nil
}

// initialize sends InitProducerId. It retries once, because the first attempt fails if it has to abort an earlier
// transaction.
func (p *Producer) initialize() *kerr.Error {
	l, _, err := p.coordinator()
	if err != nil {
		return err
	}
	timeoutMs := int32(p.spec.Timeout.Milliseconds())
	if p.producer, err = l.initProducer(p.spec.TransactionalID, timeoutMs); err == kerr.ConcurrentTransactions {
		p.cluster.coordinateTransactions()
		p.producer, err = l.initProducer(p.spec.TransactionalID, timeoutMs)
	}
	p.sequences = map[TopicPartition]int32{}
	return err
}

// ownTransaction returns the coordinator and its state for the transactional ID. It fails if the producer's ID or epoch
// is outdated, or if a transaction is being completed.
func (p *Producer) ownTransaction() (leader, transaction, *kerr.Error) {
	l, t, err := p.coordinator()
	switch {
	case err != nil:
	case t.record == nil || t.ProducerID != p.producerID:
		err = kerr.InvalidProducerIDMapping
	case t.ProducerEpoch != p.producerEpoch:
		err = kerr.ProducerFenced
	case t.isPrepared():
		err = kerr.ConcurrentTransactions
	}
	return l, t, err
}

// addPartition adds a partition to the transaction, and starts the transaction if necessary. It models
// TransactionCoordinator.handleAddPartitionsToTransaction.
func (p *Producer) addPartition(name TopicPartition) *kerr.Error {
	l, t, err := p.ownTransaction()
	if err != nil {
		return err
	}
	if t.State != kmsg.TransactionStateOngoing {
		t.StartTimestamp = p.cluster.now()
	}
	if !slices.Contains(t.partitions(), name) {
		t.add(name)
	}
	if p.spec.V2 {
		t.Version = 1
		t.ClientTransactionVersion = 2
	}
	p.added = append(p.added, name)
	return l.transition(t, kmsg.TransactionStateOngoing)
}

func (p *Producer) send(name TopicPartition, records ...segment.Record) *kerr.Error {
	if p.sequences == nil {
		if err := p.initialize(); err != nil {
			return err
		}
	}
	if !slices.Contains(p.added, name) {
		if err := p.addPartition(name); err != nil {
			return err
		}
	}
	l, err := p.cluster.leaderNear(p.spec.Near, name)
	if err != nil {
		return err
	}
	if l.holdsTransactionalID(p.spec.TransactionalID) {
		return kerr.NotEnoughReplicas
	}
	if err := p.verify(l); err != nil {
		return err
	}
	header := transactionalBatch(p.producer, p.sequences[name], p.cluster.now()+p.spec.ClockAhead.Milliseconds())
	if name.Topic != OffsetsTopic { // a group coordinator gives every batch the sequence 0
		p.sequences[name] += int32(len(records))
	}
	return l.append(header, records...)
}

// verify checks that the partition has been added to the transaction. A leader asks the coordinator this before the
// transaction's first write to the partition (KIP-890).
func (p *Producer) verify(l leader) *kerr.Error {
	entry, known := producerState(l.log().batches)[p.producerID]
	if known && entry.CurrentTxnStartOffset != none && entry.ProducerEpoch == int32(p.producerEpoch) {
		return nil
	}
	_, t, err := p.ownTransaction()
	if err == nil && !slices.Contains(t.partitions(), l.name()) {
		return kerr.InvalidTxnState
	}
	return err
}

// end stores the decision to commit or abort. It models TransactionCoordinator.handleEndTransaction.
func (p *Producer) end(state kmsg.TransactionState) *kerr.Error {
	if len(p.added) == 0 {
		return kerr.InvalidTxnState
	}
	l, t, err := p.ownTransaction()
	if err != nil {
		return err
	}

	// Without an epoch per transaction, a commit after a commit looks like a retry.
	isRetry := !p.spec.V2 && t.State == kmsg.TransactionStateCompleteCommit && state == kmsg.TransactionStatePrepareCommit
	switch {
	case isRetry:
	case t.State != kmsg.TransactionStateOngoing:
		return kerr.InvalidTxnState
	case p.spec.V2:
		t.ProducerEpoch++
		fallthrough
	default:
		if err := l.transition(t, state); err != nil {
			return err
		}
	}

	if p.spec.V2 {
		p.producerEpoch++
		clear(p.sequences)
	}
	p.added = nil
	return nil
}
