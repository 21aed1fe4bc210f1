package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A patched broker reports its runtime state as observer.state.* entries in its DescribeConfigs response; see
// ObserverState.java. This file reads those entries.

// Broker configuration keys.
const (
	stateKey        = "observer.state"
	FetchWaitKey    = "replica.fetch.wait.max.ms"
	MetadataIdleKey = "metadata.max.idle.interval.ms"
	CordonedKey     = "cordoned.log.dirs"
	logDirsKey      = "log.dirs"
	logDirKey       = "log.dir"

	ReceiveBufferKey  = "replica.socket.receive.buffer.bytes"
	SendBufferKey     = "socket.send.buffer.bytes"
	SessionTimeoutKey = "broker.session.timeout.ms"
)

// BrokerState is the runtime state and configuration that one broker reports about itself.
type BrokerState struct {
	// Problem says why the broker could not be asked. All other fields are then zero.
	Problem string
	// Answered is false if there is a Problem, and for a broker that was not asked.
	Answered bool
	// Generation is the version number of the patch that the broker runs. It is 0 if the broker does not report it.
	Generation int
	// Saved lists the broker's saved files, sorted by partition. They are unknown unless [BrokerState.Reported].
	Saved []SavedRecords
	// Stopped holds the replicas that the patch's truncation guard has stopped, because they contain records that their
	// leader lacks.
	Stopped map[PartitionID]StoppedReplica
	// Committed holds the highest high watermark that a replica has had, if it has stopped or its present one is lower.
	// Only the minimal profile reports it.
	Committed map[PartitionID]int64
	// LostStart holds the offset at which a log should start, if this broker leads it and has lost its first segments.
	LostStart map[PartitionID]int64
	// Unfinished holds the offset that a copy of a compacted log must reach before it has a value for every key. Only
	// the minimal profile reports it.
	Unfinished map[PartitionID]int64
	// OldCopy holds the directory with the segments of a log that has started over, if its leader may lack their records.
	OldCopy map[PartitionID]string
	// OldKeys holds the directory with keys that a replica had before a long absence, and that its leader lacks.
	OldKeys map[PartitionID]string
	// Cordoned reports that all log directories are cordoned, so that the broker gets no new replicas (KIP-1066).
	Cordoned bool
	// MinISR is the broker's default min.insync.replicas.
	MinISR Value[int32]
	// StaticMinISR is the min.insync.replicas in the broker's file, and StoredMinISR is the cluster default, which
	// overrides it. Each is 0 if it is not set.
	StaticMinISR, StoredMinISR int32
	// FetchWait is the value of [FetchWaitKey].
	FetchWait time.Duration
	// ReceiveBuffer and SendBuffer are the bytes of [ReceiveBufferKey] and [SendBufferKey]: -1 for autotuning, and 0 if
	// they are not reported.
	ReceiveBuffer, SendBuffer int
	// SessionTimeout is the value of [SessionTimeoutKey].
	SessionTimeout time.Duration
	// MetadataIdle is the value of [MetadataIdleKey], which has an effect only if the node is also a controller.
	MetadataIdle Value[time.Duration]
	// MetadataAge is the time since the controller wrote the newest metadata record that the broker has applied.
	// MetadataDelay is the time from writing that record to applying it, and can be negative if the controller's clock is
	// ahead. Both are 0 unless observer.lease.ms is set.
	MetadataAge   time.Duration
	MetadataDelay time.Duration
	// ClockAhead is how far the broker's clock is ahead of this machine's, at least. It may be further ahead by up to
	// RoundTrip, the duration of the request.
	ClockAhead Value[time.Duration]
	RoundTrip  time.Duration
	// Leases holds the broker's reports for partitions with a [SettingLease]. It includes a partition only if it has no
	// leader, or if a replica has not confirmed the lease.
	Leases map[PartitionID]Lease

	minimal    bool
	refused    map[PartitionID]Setting
	cleanSince map[PartitionID]int32
}

// Reported returns true if the response included the state of the full patch, such as saved files and rejected writes.
func (b BrokerState) Reported() bool { return b.Generation > 0 && !b.minimal }

// LacksFullPatch reports whether the broker is known to run unpatched jars or the minimal profile.
func (b BrokerState) LacksFullPatch() bool { return b.Answered && !b.Reported() }

// SavedRecords describes a file in which a broker has saved records before truncating them. The topic may have been
// deleted, and its name is shortened to 120 characters.
type SavedRecords struct {
	PartitionID
	// TopicID is in Kafka's base64 form, or "none".
	TopicID string `json:"topicId"`
	// [From, Until) are the saved offsets, and Epoch is the last leader epoch of the replica's log.
	From  int64 `json:"from"`
	Until int64 `json:"until"`
	Epoch int32 `json:"epoch"`
	Bytes int64 `json:"bytes"`
}

// State reads one broker's state. Unlike [Client.ReadStates], it does not wait to see whether writes stay rejected.
func (c *Client) State(ctx context.Context, broker int32) BrokerState {
	return c.brokerState(ctx, broker)
}

// CleanSince returns, for each partition where a broker knows it, the leader epoch since which all elections have been
// clean. The leader has every record that was committed in that epoch or later. The result is empty with ZooKeeper,
// where a broker can lose records and remain in the ISR.
func (c *Client) CleanSince(ctx context.Context, s *Snapshot) map[PartitionID]int32 {
	epochs := map[PartitionID]int32{}
	if s.Observers.ZooKeeper {
		return epochs
	}
	for _, broker := range s.responsive() {
		for id, epoch := range c.brokerState(ctx, broker, stateKey+".clean-since").cleanSince {
			p := s.Partition(id.Topic, id.Partition)
			if earlier, found := epochs[id]; p != nil && slices.Contains(p.ISR, broker) && (!found || epoch < earlier) {
				epochs[id] = epoch
			}
		}
	}
	return epochs
}

// ReadStates fills [Snapshot.States] and [Partition.RefusedBy]. A new leader may briefly reject writes until an
// observer has fetched. RefusedBy is therefore set only if the rejection lasts for [CatchUpWindow], and the call can
// take that long.
//
// It needs DESCRIBE_CONFIGS on the cluster. Failures are recorded in [BrokerState.Problem].
func (c *Client) ReadStates(ctx context.Context, s *Snapshot) {
	s.States = AskEach(s.responsive(), func(id int32) BrokerState { return c.lastingState(ctx, s, id) })
	for t, p := range s.Partitions() {
		p.RefusedBy = s.States[p.Leader].refused[PartitionID{Topic: t.Name, Partition: p.ID}]
	}

	saved := lo.FlatMap(lo.Values(s.States), func(b BrokerState, _ int) []SavedRecords { return b.Saved })
	if len(saved) > 0 {
		cleanSince := c.CleanSince(ctx, s)
		s.SavedUncommitted = lo.EveryBy(saved, func(f SavedRecords) bool {
			epoch, known := cleanSince[f.PartitionID]
			return known && f.Epoch >= epoch && s.TopicOfFile(f.Topic, f.TopicID) == s.Topic(f.Topic)
		})
	}
}

// lastingState returns a broker's state, ignoring write rejections that end within [CatchUpWindow]. It polls until that
// time has passed, or until the broker accepts writes to all partitions in s.
func (c *Client) lastingState(ctx context.Context, s *Snapshot, broker int32) BrokerState {
	began := time.Now()
	state := c.brokerState(ctx, broker)
	maps.DeleteFunc(state.refused, func(id PartitionID, _ Setting) bool { return s.Topic(id.Topic) == nil })
	for wait := firstPause; len(state.refused) > 0; wait *= 2 {
		left := CatchUpWindow - time.Since(began)
		if left <= 0 || !Pause(ctx, min(wait, left)) {
			break
		}
		earlier := state.refused
		state = c.brokerState(ctx, broker)
		maps.DeleteFunc(state.refused, func(id PartitionID, _ Setting) bool { return earlier[id] == "" })
	}
	return state
}

func (c *Client) brokerState(ctx context.Context, broker int32, moreKeys ...string) BrokerState {
	const acl = "DESCRIBE_CONFIGS on the cluster"
	ctx, cancel := context.WithTimeout(ctx, c.settings.Timeouts.request())
	defer cancel()

	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		ResourceName: fmt.Sprint(broker),
		ConfigNames: append([]string{
			stateKey, FetchWaitKey, MetadataIdleKey, CordonedKey, logDirsKey, logDirKey, MinISRKey,
			ReceiveBufferKey, SendBufferKey, SessionTimeoutKey,
		}, moreKeys...),
	}}}

	began := time.Now()
	resp, err := c.Ask(ctx, broker, req)
	if err != nil {
		return BrokerState{Problem: Reason(err, acl)}
	}

	entries := map[string]string{}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return BrokerState{Problem: Reason(err, acl)}
		}
		for _, entry := range r.Configs {
			entries[entry.Name] = lo.FromPtr(entry.Value)
			for _, synonym := range entry.ConfigSynonyms {
				entries[synonymKey(synonym.Name, synonym.Source)] = lo.FromPtr(synonym.Value)
			}
		}
	}
	state := parseState(entries)
	state.RoundTrip = time.Since(began)
	return state
}

// synonymKey is the key under which parseState finds the value that one source gives to a setting.
func synonymKey(name string, source kmsg.ConfigSource) string { return source.String() + ":" + name }

func parseState(entries map[string]string) BrokerState {
	milliseconds := func(key string) Value[time.Duration] {
		ms, err := strconv.Atoi(entries[key])
		return Value[time.Duration]{Value: time.Duration(ms) * time.Millisecond, Known: err == nil}
	}

	cordoned := splitTrimmed(entries[CordonedKey])
	dirs := splitTrimmed(cmp.Or(entries[logDirsKey], entries[logDirKey]))
	state := BrokerState{
		Answered:      true,
		Stopped:       map[PartitionID]StoppedReplica{},
		Committed:     map[PartitionID]int64{},
		LostStart:     map[PartitionID]int64{},
		Unfinished:    map[PartitionID]int64{},
		OldCopy:       map[PartitionID]string{},
		OldKeys:       map[PartitionID]string{},
		Cordoned:      slices.Contains(cordoned, "*") || len(dirs) > 0 && lo.Every(cordoned, dirs),
		FetchWait:     milliseconds(FetchWaitKey).Value,
		MetadataIdle:  milliseconds(MetadataIdleKey),
		MetadataAge:   milliseconds(stateKey + ".metadata.age.ms").Value,
		MetadataDelay: milliseconds(stateKey + ".metadata.delay.ms").Value,
		Leases:        map[PartitionID]Lease{},
		minimal:       parseNodeState(entries).minimal,
		refused:       map[PartitionID]Setting{},
		cleanSince:    map[PartitionID]int32{},
	}

	if ms, err := strconv.ParseInt(entries[stateKey+".time.ms"], 10, 64); err == nil {
		state.ClockAhead = Known(time.Until(time.UnixMilli(ms)))
	}
	if n, err := strconv.ParseInt(entries[MinISRKey], 10, 32); err == nil {
		state.MinISR = Known(int32(n))
	}

	minISRFrom := func(source kmsg.ConfigSource) int32 {
		n, _ := strconv.ParseInt(strings.TrimSpace(entries[synonymKey(MinISRKey, source)]), 10, 32)
		return int32(n)
	}
	state.StaticMinISR = minISRFrom(kmsg.ConfigSourceStaticBrokerConfig)
	state.StoredMinISR = minISRFrom(kmsg.ConfigSourceDynamicDefaultBrokerConfig)

	state.ReceiveBuffer, _ = strconv.Atoi(entries[ReceiveBufferKey])
	state.SendBuffer, _ = strconv.Atoi(entries[SendBufferKey])
	state.SessionTimeout = milliseconds(SessionTimeoutKey).Value

	state.Generation, _ = strconv.Atoi(entries[stateKey+".generation"])
	for name, value := range entries {
		entry, isState := strings.CutPrefix(name, stateKey+".")
		if isState && !state.add(entry, value) {
			return BrokerState{Problem: fmt.Sprintf("its entry %q is malformed", name+"="+value)}
		}
	}

	slices.SortFunc(state.Saved, func(a, b SavedRecords) int {
		return cmp.Or(a.Compare(b.PartitionID), cmp.Compare(a.From, b.From), cmp.Compare(a.Until, b.Until))
	})
	return state
}

// add parses an entry KIND.SUBJECT. It returns false if an entry about lost records is malformed, because ignoring
// it would hide them. Other malformed entries are ignored.
func (b *BrokerState) add(entry, value string) bool {
	kind, subject, _ := strings.Cut(entry, ".")
	if kind == "saved" {
		saved, valid := parseSaved(subject, value)
		b.Saved = append(b.Saved, saved)
		return valid
	}

	id, isPartition := parsePartition(subject)
	if !isPartition {
		return true
	}

	switch kind {
	case "diverged":
		stopped, valid := parseStopped(value)
		b.Stopped[id] = stopped
		return valid
	case "committed":
		offset, err := strconv.ParseInt(value, 10, 64)
		b.Committed[id] = offset
		return err == nil
	case "lost-start":
		start, err := strconv.ParseInt(value, 10, 64)
		b.LostStart[id] = start
		return err == nil
	case "unfinished":
		end, err := strconv.ParseInt(value, 10, 64)
		b.Unfinished[id] = end
		return err == nil
	case "old-copy":
		b.OldCopy[id] = value
	case "old-keys":
		b.OldKeys[id] = value
	case "fencing":
		if lease, valid := parseLease(value); valid {
			b.Leases[id] = lease
		}
	case "clean-since":
		if epoch, err := strconv.ParseInt(value, 10, 32); err == nil {
			b.cleanSince[id] = int32(epoch)
		}
	case "refused":
		b.refused[id] = SettingMaxLag
		if value == SettingLease.Key(ClusterDefault) {
			b.refused[id] = SettingLease
		}
	}
	return true
}

// parseSaved parses the name FROM.UNTIL.EPOCH.TOPICID.TOPIC-PARTITION of a saved file, and its size in bytes.
func parseSaved(name, size string) (SavedRecords, bool) {
	fields := strings.SplitN(name, ".", 5)
	if len(fields) < 5 {
		return SavedRecords{}, false
	}

	from, fromErr := strconv.ParseUint(fields[0], 10, 63)
	until, untilErr := strconv.ParseUint(fields[1], 10, 63)
	epoch, epochErr := strconv.ParseInt(fields[2], 10, 32)
	bytes, bytesErr := strconv.ParseInt(size, 10, 64)
	id, isPartition := parsePartition(fields[4])

	saved := SavedRecords{
		PartitionID: id,
		TopicID:     fields[3],
		From:        int64(from),
		Until:       int64(until),
		Epoch:       int32(epoch),
		Bytes:       bytes,
	}
	// The topic and its ID become part of a path, so both must keep to the characters of a topic name.
	hasSafeNames := isPartition && IsTopicName(saved.TopicID)
	return saved, hasSafeNames && cmp.Or(fromErr, untilErr, epochErr, bytesErr) == nil
}

// parsePartition parses TOPIC-PARTITION.
func parsePartition(name string) (PartitionID, bool) {
	dash := strings.LastIndexByte(name, '-')
	if dash < 0 || !IsTopicName(name[:dash]) {
		return PartitionID{}, false
	}

	number, err := strconv.ParseUint(name[dash+1:], 10, 31)
	return PartitionID{Topic: name[:dash], Partition: int32(number)}, err == nil
}

// StoppedIn returns the broker's report that the truncation guard has stopped its replica in that leader epoch.
func (b BrokerState) StoppedIn(id PartitionID, leaderEpoch int32) (StoppedReplica, bool) {
	stopped, found := b.Stopped[id]
	if !found || stopped.LeaderEpoch != leaderEpoch {
		return StoppedReplica{}, false
	}
	return stopped, true
}

// DivergedAt returns the offset at which a replica's log has diverged from its last leader's, even if that leader is
// now offline. It looks for a saved file that ends at the same offset and epoch as the replica's log.
func (s *Snapshot) DivergedAt(id PartitionID, log Log) (offset int64, hasDiverged bool) {
	offset = log.End.Value
	for _, f := range s.States[log.Broker].Saved { // one file for each segment
		isOfLog := f.Partition == id.Partition && Known(f.Epoch) == log.LastEpoch
		if isOfLog && s.TopicOfFile(f.Topic, f.TopicID) == s.Topic(id.Topic) {
			offset = min(offset, f.From)
			hasDiverged = hasDiverged || Known(f.Until) == log.End
		}
	}
	return offset, hasDiverged
}

// BrokerTime returns the current time by the broker's clock that is furthest ahead, or by the local clock if no broker
// has reported its time. The snapshot must have the brokers' states.
func (s *Snapshot) BrokerTime() time.Time {
	offsets := lo.FilterMap(lo.Values(s.States), func(b BrokerState, _ int) (time.Duration, bool) {
		return b.ClockAhead.Value, b.ClockAhead.Known
	})
	now := time.Now().Round(0) // the monotonic clock would stop while this machine is suspended
	if len(offsets) == 0 {
		return now
	}
	return now.Add(slices.Max(offsets))
}
