package kafka

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/samber/lo"
)

// SavedMaxBytesKey is the cluster default that limits the total size of the saved files in each log directory. A broker
// saves records to such a file before it truncates them.
const SavedMaxBytesKey = observerPrefix + "saved.max.bytes"

const (
	approvalPrefix = observerPrefix + "release."
	// approvalsPerKey keeps a config value below the protocol's limit of 32,767 bytes. An approval takes at most 56 bytes.
	approvalsPerKey = 500
)

var (
	approvalKey  = regexp.MustCompile(`^observer\.release\.\d+$`)
	bytesPattern = regexp.MustCompile(`^\d{1,18}$`)
)

// Tail reports whether a [StoppedReplica] has saved its tail, meaning the records that its leader lacks, to a file.
type Tail string

// The states of a tail. A broker acts on a [TruncationApproval] only if the tail is saved.
const (
	TailSaved  Tail = "saved"
	TailSaving Tail = "saving"
	// TailUnsaved means that saving has failed, for example because of the free space or [SavedMaxBytesKey].
	TailUnsaved Tail = "unsaved"
	// TailCompacted means that the log cleaner may have removed older values of the keys in the tail. Truncating the tail
	// would then leave these keys without a value.
	TailCompacted Tail = "compacted"
)

// StoppedReplica describes a replica that contains records which its leader lacks. The patch's truncation guard stops
// such a replica from fetching, instead of letting it truncate these records.
type StoppedReplica struct {
	// LeaderEpoch is the leader epoch of the partition in which the replica has stopped.
	LeaderEpoch int32
	// From is the offset to which a [TruncationApproval] truncates the log.
	From int64
	Tail Tail
}

// parseStopped parses LEADER_EPOCH:FROM:TAIL.
func parseStopped(value string) (StoppedReplica, bool) {
	var r StoppedReplica
	_, err := fmt.Sscanf(value, "%d:%d:%s", &r.LeaderEpoch, &r.From, &r.Tail)
	return r, err == nil
}

// TruncationApproval lets a stopped replica truncate its saved tail and follow the leader again. It includes the
// topic ID and the leader epoch, so that it cannot apply to a later loss.
type TruncationApproval struct {
	Broker      int32
	TopicID     [16]byte
	Partition   int32
	LeaderEpoch int32
}

// String returns the form that brokers read, BROKER:TOPIC_ID:PARTITION:LEADER_EPOCH.
func (r TruncationApproval) String() string {
	topicID := base64.RawURLEncoding.EncodeToString(r.TopicID[:])
	return fmt.Sprintf("%d:%s:%d:%d", r.Broker, topicID, r.Partition, r.LeaderEpoch)
}

// ApprovalUpdates returns the updates that replace all stored approvals with the given ones, which may be none.
func (o *Observers) ApprovalUpdates(approvals []TruncationApproval) ConfigUpdates {
	updates := ConfigUpdates{}
	for key := range o.Configs {
		if approvalKey.MatchString(key) {
			updates[key] = nil
		}
	}

	entries := lo.Map(approvals, func(r TruncationApproval, _ int) string { return r.String() })
	for i, chunk := range slices.Collect(slices.Chunk(entries, approvalsPerKey)) {
		updates[approvalPrefix+strconv.Itoa(i)] = new(strings.Join(chunk, ","))
	}
	return updates
}
