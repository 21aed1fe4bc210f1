package kafka

import (
	"fmt"
	"slices"
	"strings"
)

// Replication throttles (KIP-73) are shared with other tools, and Kafka does not record who set them. This tool marks
// its own throttles with a leading zero, which Kafka accepts and preserves. For example, it writes partition 7 on
// broker 4 as "7:04", and a rate of 50 MB/s as "050000000". A throttle without the zero is "foreign": another tool has
// set it.

// OwnThrottleEntry returns our entry for a list of [ThrottledReplicas].
func OwnThrottleEntry(partition, broker int32) string {
	return fmt.Sprintf("%d:0%d", partition, broker)
}

// ParseOwnThrottleEntry is the inverse of [OwnThrottleEntry]. For any other entry, own is false.
func ParseOwnThrottleEntry(entry string) (partition, broker int32, own bool) {
	_, err := fmt.Sscanf(entry, "%d:0%d", &partition, &broker)
	return partition, broker, err == nil
}

// OwnRate returns our value of [FollowerRateKey].
func OwnRate(bytesPerSecond int64) string { return fmt.Sprintf("0%d", bytesPerSecond) }

// IsForeignRate reports whether another tool has set this value of [FollowerRateKey].
func IsForeignRate(rate string) bool { return rate == "0" || rate != "" && rate[0] != '0' }

// HasOwnThrottle reports whether this tool has throttled replicas of the topic.
func (t Topic) HasOwnThrottle() bool { return t.hasThrottleEntry(true) }

// HasOwnThrottleOn reports whether this tool has throttled one replica of the topic.
func (t Topic) HasOwnThrottleOn(partition, broker int32) bool {
	return t.Throttled != "" && strings.Contains(","+t.Throttled+",", ","+OwnThrottleEntry(partition, broker)+",")
}

// HasForeignThrottle reports whether another tool has throttled replicas of the topic.
func (t Topic) HasForeignThrottle() bool { return t.LeaderThrottled != "" || t.hasThrottleEntry(false) }

func (t Topic) hasThrottleEntry(wantOwn bool) bool {
	return slices.ContainsFunc(splitTrimmed(t.Throttled), func(entry string) bool {
		_, _, own := ParseOwnThrottleEntry(entry)
		return own == wantOwn
	})
}
