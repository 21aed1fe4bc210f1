// Package kafkatest provides helpers for tests that use package kafka. It builds cluster snapshots from a compact text
// format, modifies broker responses, and defines timeouts.
package kafkatest

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/upstream/versions"
)

// Snapshot parses a snapshot, one entity per line:
//
//	broker 2 b dead
//	broker 4 d observer
//	broker 5 ? dead                                   (its rack is unknown; "-" means that it has none)
//	broker 6 e cordoned                               (or unregistered, unpatched, outdated, silent)
//	saved 4 orders 1200                               (bytes of orders-0 on broker 4)
//	config topic.orders.racks=c,d count=1             (keys below observer.)
//	zookeeper
//	listed 9                                          (an observer that is not in the cluster)
//	controllers 101 102 103!                          (! is dead)
//	no-controller                                     (followed by "commits" if new metadata still arrives)
//	unconfirmed 2,103
//	auto-promotion
//	text-file                                         (observer.broker.ids is not set)
//	files 1:4,5 2:                                    (the observer.ids files of brokers 1 and 2)
//	minimal [unguarded]                               (all brokers so far run the minimal profile)
//	missing reassignments: you need DESCRIBE
//	orders-0 min=2 leader=1 replicas=1,2,3,4 isr=1 elr=2 last=1 ends=1:100,4:90/3 diverged=4:80 adding=5 throttled=0:5
//
// By default min is 2, isr equals replicas, and the leader is the first ISR member; leader=none means no leader. Each
// element of ends is BROKER:OFFSET or BROKER:OFFSET/EPOCH. Further keys of a partition are stalled=BROKERS,
// offline=BROKERS (a failed log directory), delay=DURATION (of the logs that are behind), leader-throttled=LIST,
// refused=SETTING, uncommitted=true and strict=true (Kafka 3.6).
//
// unacknowledged=true puts the diverged records above the high watermark of their replica.
func Snapshot(t testing.TB, text string) *kafka.Snapshot {
	t.Helper()
	s := &kafka.Snapshot{ClusterID: "test", States: map[int32]kafka.BrokerState{}}
	files := map[int32]kafka.ObserverList{}
	configs := map[string]string{}
	var listed []string
	var textFile, zooKeeper, unknown bool
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		switch words[0] {
		case "broker":
			b := kafka.Broker{
				ID:           ids(t, words[1])[0],
				Rack:         strings.TrimPrefix(words[2], "-"),
				Host:         "kafka",
				Port:         9092,
				Alive:        !slices.Contains(words, "dead"),
				Unpatched:    slices.Contains(words, "unpatched"),
				Outdated:     slices.Contains(words, "outdated"),
				Unresponsive: slices.Contains(words, "silent"),
			}
			if b.Rack == "?" {
				b = kafka.Broker{ID: b.ID, Unregistered: slices.Contains(words, "unregistered")}
			}
			if b.Alive && !b.Unresponsive {
				state := kafka.BrokerState{Answered: true, Cordoned: slices.Contains(words, "cordoned")}
				if !b.Unpatched {
					state.Generation = versions.Generation
				}
				s.States[b.ID] = state
				b.Retention = kafka.Known(kafka.Retention{Ms: -1, Bytes: -1, Deletes: true})
			}
			s.Brokers = append(s.Brokers, b)
			if slices.Contains(words, "observer") {
				listed = append(listed, words[1])
			}
		case "saved":
			broker := ids(t, words[1])[0]
			state := s.States[broker]
			state.Saved = append(state.Saved,
				kafka.SavedRecords{PartitionID: kafka.PartitionID{Topic: words[2]}, Bytes: int64(ids(t, words[3])[0])})
			s.States[broker] = state
		case "listed":
			listed = append(listed, words[1])
		case "controllers":
			s.Quorum = &kafka.Quorum{Leader: ids(t, strings.Trim(words[1], "!"))[0]}
			for _, w := range words[1:] {
				v := kafka.Voter{ID: ids(t, strings.Trim(w, "!"))[0], Alive: !strings.HasSuffix(w, "!")}
				s.Quorum.Voters = append(s.Quorum.Voters, v)
			}
		case "unconfirmed":
			s.Unconfirmed = ids(t, words[1])
		case "no-controller":
			s.NoController = true
			s.QuorumCommits = slices.Contains(words, "commits")
		case "auto-promotion":
			configs["observer.promotion"] = string(kafka.UnderMinISR)
		case "config":
			for _, w := range words[1:] {
				key, value, _ := strings.Cut(w, "=")
				configs["observer."+key] = value
			}
		case "zookeeper":
			zooKeeper = true
		case "text-file":
			textFile = true
		case "files":
			for _, word := range words[1:] {
				broker, list, _ := strings.Cut(word, ":")
				files[ids(t, broker)[0]] = kafka.NewObserverList(ids(t, list), nil)
			}
		case "minimal":
			for i := range s.Brokers {
				s.Brokers[i].Minimal = s.Brokers[i].Alive
				s.Brokers[i].Guarded = kafka.Known(s.Brokers[i].Alive && !slices.Contains(words, "unguarded"))
			}
		case "missing":
			s.Missing = append(s.Missing, strings.Join(words[1:], " "))
			unknown = unknown || words[1] == "observers:"
		default:
			partition(t, s, words)
		}
	}
	if !textFile {
		configs["observer.broker.ids"] = strings.Join(listed, ",")
	}
	s.Observers = kafka.ParseObservers(configs, zooKeeper).WithFiles(files)
	s.Observers.Unknown = unknown
	return s
}

func partition(t testing.TB, s *kafka.Snapshot, words []string) {
	t.Helper()
	values := map[string]string{"min": "2"}
	for _, w := range words[1:] {
		key, value, _ := strings.Cut(w, "=")
		values[key] = value
	}
	dash := strings.LastIndex(words[0], "-")
	require.Positive(t, dash, "expected TOPIC-NUMBER, found %s", words[0])
	p := kafka.Partition{
		ID:          ids(t, words[0][dash+1:])[0],
		Replicas:    ids(t, values["replicas"]),
		Adding:      ids(t, values["adding"]),
		Removing:    ids(t, values["removing"]),
		ELR:         ids(t, values["elr"]),
		LastLeader:  ids(t, values["last"]),
		Offline:     ids(t, values["offline"]),
		Leader:      kafka.None,
		RefusedBy:   kafka.Setting(values["refused"]),
		Uncommitted: values["uncommitted"] == "true",
	}
	p.ISR = p.Replicas
	if isr, found := values["isr"]; found {
		p.ISR = ids(t, isr)
	}
	switch leader := values["leader"]; {
	case leader != "" && leader != "none":
		p.Leader = ids(t, leader)[0]
	case leader == "" && len(p.ISR) > 0:
		p.Leader = p.ISR[0]
	}
	logs(t, &p, values)
	name := words[0][:dash]
	topic := s.Topic(name)
	if topic == nil {
		minISR := ids(t, values["min"])[0]
		s.Topics = append(s.Topics, kafka.Topic{Name: name, MinISR: kafka.Known(minISR)})
		slices.SortFunc(s.Topics, func(a, b kafka.Topic) int { return strings.Compare(a.Name, b.Name) })
		topic = s.Topic(name)
	}
	topic.Throttled = cmp.Or(topic.Throttled, values["throttled"])
	topic.LeaderThrottled = cmp.Or(topic.LeaderThrottled, values["leader-throttled"])
	topic.StrictMinISR = values["strict"] == "true"
	topic.Partitions = append(topic.Partitions, p)
}

func logs(t testing.TB, p *kafka.Partition, values map[string]string) {
	t.Helper()
	for end := range strings.FieldsFuncSeq(values["ends"], func(r rune) bool { return r == ',' }) {
		n := ids(t, strings.NewReplacer(":", ",", "/", ",").Replace(end))
		n = append(n, 0) // the default epoch
		broker := n[0]
		offset := int64(n[1])
		epoch := n[2]
		p.Logs = append(p.Logs, kafka.Log{
			Broker:    broker,
			Start:     kafka.Known[int64](0),
			End:       kafka.Known(offset),
			LastEpoch: kafka.Known(epoch),
			Epochs:    []kafka.EpochEnd{{Epoch: epoch, End: offset}},
			Stalled:   slices.Contains(ids(t, values["stalled"]), broker),
		})
	}
	slices.SortFunc(p.Logs, func(a, b kafka.Log) int { return cmp.Compare(a.Broker, b.Broker) })
	delay, err := time.ParseDuration(cmp.Or(values["delay"], "4s"))
	require.NoError(t, err)
	diverged := ids(t, strings.ReplaceAll(values["diverged"], ":", ","))
	for i := range p.Logs {
		l := &p.Logs[i]
		l.Delay.Max.Known = true
		if trail := p.Log(p.Leader).End.Value - l.End.Value; trail > 0 {
			l.Trail = trail
			l.Delay = kafka.Delay{Min: min(delay, kafka.CatchUpWindow), Estimate: kafka.Known(delay)}
		}
		for pair := range slices.Chunk(diverged, 2) {
			if l.Broker == pair[0] {
				l.Diverged = true
				l.MayBeUncommitted = values["unacknowledged"] == "true"
				l.Common = kafka.Known(int64(pair[1]))
			}
		}
	}
}

func ids(t testing.TB, list string) []int32 {
	t.Helper()
	var out []int32
	for word := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		id, err := strconv.ParseInt(word, 10, 32)
		require.NoError(t, err)
		out = append(out, int32(id))
	}
	return out
}
