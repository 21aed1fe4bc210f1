package txn_test

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/txn"
)

var historyCount = flag.Int("histories", 150, "the number of generated histories for each kind of clock")

// clock describes a broker's clock, in milliseconds. It is set by step at some time before the loss.
type clock struct{ ahead, step int64 }

// Each history is one producer's life until a site is lost. The generator knows which transactions were committed, and
// the test compares that with what a read_committed consumer receives after the repair.
func TestGeneratedHistories(t *testing.T) {
	for _, test := range []struct {
		name                string
		leader, coordinator clock
		// mayErr is set for clocks that are far beyond the documented limit. A few wrong outcomes are then expected.
		mayErr bool
	}{
		{name: "equal clocks"},
		{name: "the leaders are 0.9 s ahead", leader: clock{ahead: 900}},
		{name: "the leaders are 0.9 s behind", leader: clock{ahead: -900}},
		{name: "the leaders step forward by 0.2 s", leader: clock{step: 200}},
		{name: "the leaders step back by 0.2 s", leader: clock{step: -200}},
		{name: "the coordinator steps forward by 0.2 s", coordinator: clock{step: 200}},
		{name: "the coordinator steps back by 0.2 s", coordinator: clock{step: -200}},
		{name: "the leaders are 1.5 s ahead", leader: clock{ahead: 1500}},
		{name: "the leaders are 1.5 s behind", leader: clock{ahead: -1500}},
		{name: "the leaders are 8 s ahead", leader: clock{ahead: 8000}, mayErr: true},
		{name: "the leaders are 8 s behind", leader: clock{ahead: -8000}, mayErr: true},
		{name: "the leaders step back by 3 s", leader: clock{step: -3000}, mayErr: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			var withOpen, torn int
			var published, unnamed []int
			for seed := range *historyCount {
				synctest.Test(t, func(t *testing.T) {
					got := generate(seed, test.leader, test.coordinator).repair(newCluster(t))
					if got.hadOpen {
						withOpen++
					}
					if got.torn {
						torn++
					}
					if got.published {
						published = append(published, seed)
					}
					if got.abortedCommit && !got.named {
						unnamed = append(unnamed, seed)
					}
				})
			}

			t.Logf("%d histories, %d with an open transaction: %d published, %d torn, %d aborted without being named",
				*historyCount, withOpen, len(published), torn, len(unnamed))
			if test.mayErr {
				assert.Less(t, len(published), withOpen/10)
				return
			}
			assert.Empty(t, published, "these seeds have published a transaction that was not committed")
			assert.Empty(t, unnamed, "these seeds have aborted a committed transaction without naming its producer")
			assert.Less(t, torn, withOpen/5, "aborting everything is not a repair")
		})
	}
}

var dataTopics = []string{"orders", "credits"}

// history is what has survived of a producer's transactions. The value of each record is the index of its transaction.
type history struct {
	// logs maps each topic to its batches, and starts to its log start offset.
	logs   map[string][]recordbatch.Batch
	starts map[string]int64
	// elected is set for a topic whose leader was lost.
	elected map[string]bool
	// committed says for each transaction whether the coordinator had decided to commit it.
	committed []bool
	// written counts the records of each transaction. survived maps the topics of its surviving ones to their offsets.
	written  []int
	survived []map[string]int64
}

// event is an append to a log. at is the true time in milliseconds, which may be a fraction.
type event struct {
	at          float64
	topic       string
	transaction int
	header      kmsg.RecordBatch
	state       kmsg.TxnMetadataValue
	commit      bool
}

const (
	generatedProducer = 1000
	transactionalBit  = recordbatch.Transactional
	controlBit        = recordbatch.Control
)

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// generateEvents returns the appends of a producer with a random rhythm, its period, and when each transaction began.
func generateEvents(r *rand.Rand) (events []event, period float64, began []float64) {
	period = pick(r, 2.0, 10, 30, 100, 100, 500, 2000, 15_000)
	jitter := pick(r, 0, 1, 5, period/3, period)
	latency := pick(r, 0.0, 2, 15) // how much each request's duration varies
	abortRate, skipRate := pick(r, 0, 0, 0.1, 0.5), pick(r, 0, 0, 0, 0.3, 0.85)
	// How often the producer restarts, a transaction adds a partition without writing to it, and a marker is repeated.
	restartRate, emptyRate, repeatRate := pick(r, 0, 0, 0, 0.1), pick(r, 0, 0, 0, 0.2), pick(r, 0, 0, 0, 0.2)
	version := pick[int16](r, 0, 0, 0, 0, 0, 2)

	now := 0.0
	request := func() float64 { return 1 + latency*r.Float64() }
	state := kmsg.TxnMetadataValue{
		Version: 1, ProducerID: generatedProducer, TimeoutMillis: 900_000, ClientTransactionVersion: version,
	}
	store := func(i int, next kmsg.TransactionState) {
		now += request()
		state.State = next
		events = append(events, event{at: now, topic: txn.StateTopic, transaction: i, state: state})
	}
	store(-1, kmsg.TransactionStateEmpty)

	sequences := map[string]int32{}
	for i := range 1 + r.IntN(pick(r, 5, 40, 150, 150)) {
		now += period + jitter*r.Float64()
		if r.Float64() < restartRate {
			state.ProducerEpoch++
			clear(sequences)
			store(-1, kmsg.TransactionStateEmpty)
		}
		for _, topic := range dataTopics {
			if len(state.Topics) > 0 && r.Float64() < skipRate {
				continue
			}
			state.Topics = append(slices.Clip(state.Topics), kmsg.TxnMetadataValueTopic{Topic: topic, Partitions: []int32{0}})
			store(i, kmsg.TransactionStateOngoing)
			if len(began) == i {
				began = append(began, now)
			}
			if r.Float64() < emptyRate {
				continue
			}
			now += request()
			events = append(events, event{at: now, topic: topic, transaction: i, header: kmsg.RecordBatch{
				Attributes: transactionalBit, ProducerEpoch: state.ProducerEpoch, FirstSequence: sequences[topic],
			}})
			sequences[topic]++
		}

		now += pick(r, 0, period/2) // the application works
		commit := r.Float64() >= abortRate
		prepare, complete := kmsg.TransactionStatePrepareAbort, kmsg.TransactionStateCompleteAbort
		if commit {
			prepare, complete = kmsg.TransactionStatePrepareCommit, kmsg.TransactionStateCompleteCommit
		}
		if version == 2 {
			state.ProducerEpoch++
			clear(sequences)
		}
		store(i, prepare)
		decided := now
		for _, topic := range state.Topics {
			at := decided + request()
			now = max(now, at)
			events = append(events, event{at: at, topic: topic.Topic, transaction: i, commit: commit, header: kmsg.RecordBatch{
				Attributes: transactionalBit | controlBit, ProducerEpoch: state.ProducerEpoch, FirstSequence: -1,
			}})
		}
		if r.Float64() < repeatRate {
			now += pick(r, 5.0, 300, 3000)
			events = append(events, events[len(events)-1])
			events[len(events)-1].at = now
		}
		state.Topics = nil
		store(i, complete)
	}
	return events, period, began
}

func generate(seed int, leader, coordinator clock) history {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	events, period, began := generateEvents(r)
	// The site is lost, and each log stops, just after some append. Most moments in between are of no interest.
	momentBefore := func(limit, lag float64) float64 {
		near := slices.DeleteFunc(slices.Clone(events), func(e event) bool { return e.at > limit || e.at < limit-lag })
		return pick(r, near...).at
	}
	loss := momentBefore(events[len(events)-1].at, 2*period+50)
	stepped := loss - r.Float64()*pick(r, 300, 3000, 10*period)
	read := func(c clock, at float64) int64 {
		ms := time.Now().UnixMilli() + int64(at-loss+1e7) - 1e7 + c.ahead
		if at > stepped {
			ms += c.step
		}
		return ms
	}

	h := history{
		logs: map[string][]recordbatch.Batch{}, starts: map[string]int64{}, elected: map[string]bool{},
		committed: make([]bool, len(began)), written: make([]int, len(began)),
		survived: lo.Times(len(began), func(int) map[string]int64 { return map[string]int64{} }),
	}
	replicated := map[string]float64{}
	for _, topic := range append([]string{txn.StateTopic}, dataTopics...) {
		replicated[topic], h.elected[topic] = loss, r.IntN(8) > 0
		if h.elected[topic] {
			replicated[topic] = momentBefore(loss, pick(r, 0, 30, 600, 3*period, 2500))
		}
	}

	for _, e := range events {
		isRecord := e.header.Attributes == transactionalBit
		if isRecord {
			h.written[e.transaction]++
		}
		if e.at <= loss && e.state.State == kmsg.TransactionStatePrepareCommit {
			h.committed[e.transaction] = true
		}
		if e.at > replicated[e.topic] {
			continue
		}
		if isRecord {
			h.survived[e.transaction][e.topic] = int64(len(h.logs[e.topic]))
		}
		timestamp := read(leader, e.at)
		if e.topic == txn.StateTopic {
			timestamp, e.state.StartTimestamp = read(coordinator, e.at), -1
			if e.transaction >= 0 {
				e.state.StartTimestamp = read(coordinator, began[e.transaction])
			}
		}
		h.logs[e.topic] = append(h.logs[e.topic], e.encode(timestamp))
	}

	// Retention or compaction may have removed the beginning of the producer's life.
	for _, topic := range append([]string{txn.StateTopic}, dataTopics...) {
		if count := len(h.logs[topic]); count > 0 && r.IntN(3) == 0 {
			h.starts[topic] = int64(r.IntN(count))
		}
	}
	return h
}

func (e event) encode(timestamp int64) recordbatch.Batch {
	record := recordbatch.Record{Timestamp: timestamp, Value: []byte(strconv.Itoa(e.transaction))}
	e.header.ProducerID = generatedProducer
	switch {
	case e.topic == txn.StateTopic:
		e.header = kmsg.RecordBatch{ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1}
		record.Key = (&kmsg.TxnMetadataKey{TransactionalID: "payments"}).AppendTo(nil)
		record.Value = e.state.AppendTo(nil)
	case e.header.Attributes&controlBit != 0:
		key := kmsg.ControlRecordKey{Type: kmsg.ControlRecordKeyTypeAbort}
		if e.commit {
			key.Type = kmsg.ControlRecordKeyTypeCommit
		}
		record.Key, record.Value = key.AppendTo(nil), new(kmsg.EndTxnMarker).AppendTo(nil)
	}
	b, err := recordbatch.Encode(e.header, []recordbatch.Record{record})
	if err != nil {
		panic(err)
	}
	return b
}

// verdict compares the result of a repair with the truth.
type verdict struct {
	hadOpen, named bool
	// published is set if a record is visible although its transaction was not committed.
	published bool
	// abortedCommit is set if a surviving record of a committed transaction is invisible. torn is set if, in addition,
	// all records of that transaction have survived, and another one is visible.
	abortedCommit, torn bool
}

// repair loads the history into a cluster, and repairs it in the order of a failover.
func (h history) repair(c *cluster) (v verdict) {
	c.CreateTopic("credits", 1, []int32{1})
	c.Cut([]int32{2}, []int32{1}) // the coordinator must not write markers yet
	for _, topic := range append(slices.Clone(dataTopics), txn.StateTopic) {
		c.load(topic, h.logs[topic])
		c.DeleteRecords(topic, h.starts[topic])
		if h.elected[topic] {
			c.truncatedAt[topic] = int64(len(h.logs[topic]))
		}
	}

	search := c.search()
	open, err := search.Find(c.t.Context(), search.MayHang())
	require.NoError(c.t, err)
	producers, err := search.FindProducers(c.t.Context(), open, []int32{0})
	require.NoError(c.t, err)
	_, err = c.end(open)
	require.NoError(c.t, err)
	c.Heal()
	_, err = txn.Fence(c.t.Context(), c.client, c.search().Snapshot, producers, time.Second)
	require.NoError(c.t, err)
	time.Sleep(time.Hour) // on the fake clock, until a transaction that no loss has affected times out

	v.hadOpen = slices.ContainsFunc(open, func(o txn.Open) bool { return !o.IsEmpty() })
	v.named = slices.ContainsFunc(open, txn.Open.MayBeTorn)
	visible := map[string][]string{}
	for _, topic := range dataTopics {
		visible[topic] = c.visibleIn(topic)
	}
	for i, committed := range h.committed {
		var shown, hidden int
		for topic, offset := range h.survived[i] {
			if slices.Contains(visible[topic], strconv.Itoa(i)) {
				shown++
			} else if offset >= h.starts[topic] {
				hidden++
			}
		}
		v.published = v.published || !committed && shown > 0
		v.abortedCommit = v.abortedCommit || committed && hidden > 0
		v.torn = v.torn || shown > 0 && hidden > 0 && len(h.survived[i]) == h.written[i]
	}
	return v
}

// load appends batches as they are, which only the simulated cluster allows.
func (c *cluster) load(topic string, batches []recordbatch.Batch) {
	req := &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{{Topic: topic}}}
	for _, b := range batches {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Records: b.Raw})
	}
	_, err := req.RequestWith(c.t.Context(), c.Broker(c.Partition(topic, 0).Leader))
	require.NoError(c.t, err)
	require.EqualValues(c.t, len(batches), c.LogEnd(topic, 0, c.Partition(topic, 0).Leader))
}
