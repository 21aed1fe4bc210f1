package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file reads the entries of ObserverState.java, in a broker's own DescribeConfigs answer.

// StateGeneration is the first generation of the patch that reports its state, and knows [Always], [SettingMaxLag] and
// [SettingLease].
const StateGeneration = 3

// Broker configuration keys.
const (
	stateKey        = "observer.state"
	FetchWaitKey    = "replica.fetch.wait.max.ms"
	MetadataIdleKey = "metadata.max.idle.interval.ms"
	CordonedKey     = "cordoned.log.dirs"
	logDirsKey      = "log.dirs"
	logDirKey       = "log.dir"
)

var (
	savedEntry   = regexp.MustCompile(`^observer\.state\.saved\.[^.]+\.([\w.-]+)-(\d{1,9})$`)
	refusedEntry = regexp.MustCompile(`^observer\.state\.refused\.([\w.-]+)-(\d{1,9})$`)
)

// BrokerState is what only a broker itself knows.
type BrokerState struct {
	// Problem says why the broker could not be asked. All other fields are then zero.
	Problem string
	// Generation is that of the patch, or 0 for stock jars and for a patch older than [StateGeneration].
	Generation int
	// Saved is sorted by partition, and unknown if Generation is 0.
	Saved []SavedRecords
	// Cordoned reports that all log directories are cordoned, so that the broker gets no new replicas (KIP-1066).
	Cordoned bool
	// FetchWait is the value of [FetchWaitKey].
	FetchWait time.Duration
	// MetadataIdle is the value of [MetadataIdleKey], which has an effect only if the node is also a controller.
	MetadataIdle Value[time.Duration]

	refused map[PartitionID]Setting
}

// Reported tells whether the broker has reported its saved records and its refusals.
func (b BrokerState) Reported() bool { return b.Generation >= StateGeneration }

// SavedRecords are the files in which a broker has saved records of one partition before truncating them. The topic
// may have been deleted, and its name is cut to 120 characters.
type SavedRecords struct {
	PartitionID
	Bytes int64 `json:"bytes"`
}

// ReadStates fills [Snapshot.States] and [Partition.RefusedBy]. Every new leader refuses writes until an observer has
// fetched, so a refusal counts only if it lasts for [CatchUpWindow], and the call then takes that long.
//
// It needs DESCRIBE_CONFIGS on the cluster. Failures are recorded in [BrokerState.Problem].
func (c *Client) ReadStates(ctx context.Context, s *Snapshot) {
	brokers := s.BrokersWhere(func(b Broker) bool { return b.Alive && !b.Unresponsive })
	states := make([]BrokerState, len(brokers))
	var wg sync.WaitGroup
	for i, id := range brokers {
		wg.Go(func() { states[i] = c.lastingState(ctx, s, id) })
	}
	wg.Wait()
	s.States = map[int32]BrokerState{}
	for i, id := range brokers {
		s.States[id] = states[i]
	}
	for t, p := range s.Partitions() {
		p.RefusedBy = s.States[p.Leader].refused[PartitionID{Topic: t.Name, Partition: p.ID}]
	}
}

// lastingState asks a broker again until each refusal of a partition in s has either ended or lasted.
func (c *Client) lastingState(ctx context.Context, s *Snapshot, broker int32) BrokerState {
	began := time.Now()
	state := c.brokerState(ctx, broker)
	maps.DeleteFunc(state.refused, func(id PartitionID, _ Setting) bool { return s.Topic(id.Topic) == nil })
	for wait := firstPause; len(state.refused) > 0; wait *= 2 {
		left := CatchUpWindow - time.Since(began)
		if left <= 0 || !pause(ctx, min(wait, left)) {
			break
		}
		earlier := state.refused
		state = c.brokerState(ctx, broker)
		maps.DeleteFunc(state.refused, func(id PartitionID, _ Setting) bool { return earlier[id] == "" })
	}
	return state
}

func (c *Client) brokerState(ctx context.Context, broker int32) BrokerState {
	const acl = "DESCRIBE_CONFIGS on the cluster"
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		ResourceName: fmt.Sprint(broker),
		ConfigNames:  []string{stateKey, FetchWaitKey, MetadataIdleKey, CordonedKey, logDirsKey, logDirKey},
	}}}
	resp, err := c.askTwice(ctx, broker, req)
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
		}
	}
	return parseState(entries)
}

func parseState(entries map[string]string) BrokerState {
	milliseconds := func(key string) Value[time.Duration] {
		ms, err := strconv.Atoi(entries[key])
		return Value[time.Duration]{Value: time.Duration(ms) * time.Millisecond, Known: err == nil}
	}
	cordoned := splitTrimmed(entries[CordonedKey])
	dirs := splitTrimmed(cmp.Or(entries[logDirsKey], entries[logDirKey]))
	state := BrokerState{
		Cordoned:     slices.Contains(cordoned, "*") || len(dirs) > 0 && lo.Every(cordoned, dirs),
		FetchWait:    milliseconds(FetchWaitKey).Value,
		MetadataIdle: milliseconds(MetadataIdleKey),
		refused:      map[PartitionID]Setting{},
	}
	state.Generation, _ = strconv.Atoi(entries[stateKey+".generation"])
	for name, value := range entries {
		id, isSaved := matchPartition(savedEntry, name)
		bytes, err := strconv.ParseInt(value, 10, 64)
		switch {
		case isSaved && err == nil:
			state.Saved = append(state.Saved, SavedRecords{PartitionID: id, Bytes: bytes})
		case strings.HasPrefix(name, stateKey+".saved."): // skipping it would hide records
			return BrokerState{Problem: fmt.Sprintf("its entry %q is malformed", name+"="+value)}
		}
		if id, isRefused := matchPartition(refusedEntry, name); isRefused {
			state.refused[id] = SettingMaxLag
			if value == SettingLease.Key(ClusterDefault) {
				state.refused[id] = SettingLease
			}
		}
	}
	slices.SortFunc(state.Saved, func(a, b SavedRecords) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Bytes, b.Bytes))
	})
	return state
}

func matchPartition(entry *regexp.Regexp, name string) (PartitionID, bool) {
	parts := entry.FindStringSubmatch(name)
	if parts == nil {
		return PartitionID{}, false
	}
	number, _ := strconv.ParseInt(parts[2], 10, 32)
	return PartitionID{Topic: parts[1], Partition: int32(number)}, true
}
