package kafka

import (
	"regexp"
	"strconv"
	"time"
)

// Lease is what one replica knows about the leases of a partition's leaders. The source is ObserverFencing.java.
type Lease struct {
	// LeaderEpoch is the newest that the replica knows. The report says nothing about the leaders of later epochs.
	LeaderEpoch int32
	// Remaining is known if the partition has no leader. After that time, no former leader commits anything, unless it
	// is among Unconfirmed.
	Remaining Value[time.Duration]
	// Unconfirmed are the other replicas that are not known to have applied the present lease and assignment.
	Unconfirmed []int32
}

var leaseValue = regexp.MustCompile(`^(\d{1,9}):(-1|\d{1,10}):([\d,]*)$`)

// parseLease reports false for a malformed value, which proves nothing.
func parseLease(value string) (Lease, bool) {
	fields := leaseValue.FindStringSubmatch(value)
	if fields == nil {
		return Lease{}, false
	}

	epoch, _ := strconv.ParseInt(fields[1], 10, 32)
	remainingMs, _ := strconv.ParseInt(fields[2], 10, 64)
	lease := Lease{LeaderEpoch: int32(epoch)}
	if remainingMs >= 0 {
		lease.Remaining = Known(time.Duration(remainingMs) * time.Millisecond)
	}

	for _, text := range splitTrimmed(fields[3]) {
		broker, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return Lease{}, false
		}
		lease.Unconfirmed = append(lease.Unconfirmed, int32(broker))
	}
	return lease, true
}
