package kafka

import (
	"fmt"
	"strings"

	"github.com/samber/lo"
)

const (
	// zooKeeperBytes limits the total size of the observer.* settings in ZooKeeper mode. All cluster defaults share one
	// ZooKeeper node, which jute.maxbuffer limits to 1 MiB by default, so this leaves some room for other settings.
	// ZooKeeper responds to a larger write by closing the broker's connection.
	zooKeeperBytes = 1_000_000
	// A KRaft controller writes a change as one batch, of at most 8 MiB and 10,000 records.
	kraftBytes   = 8_000_000
	kraftRecords = 10_000
	// kraftRecordOverhead is an upper bound of the bytes that a ConfigRecord adds to its key and value.
	kraftRecordOverhead = 32
)

// CapacityError reports a change that is too large for the cluster's metadata.
type CapacityError struct {
	Need, Limit int
	Unit        string
}

func (e *CapacityError) Error() string {
	return fmt.Sprintf("it takes %d %s, and the limit is %d", e.Need, e.Unit, e.Limit)
}

// CheckCapacity returns a [CapacityError] if the cluster cannot apply the updates to its defaults in one request.
func (o *Observers) CheckCapacity(updates ConfigUpdates) error {
	if o.ZooKeeper {
		size := zooKeeperSize(o.With(updates).Configs)
		if size > zooKeeperBytes && size > zooKeeperSize(o.Configs) {
			return &CapacityError{Need: size, Limit: zooKeeperBytes, Unit: "bytes in a ZooKeeper node"}
		}
		return nil
	}

	if len(updates) > kraftRecords {
		return &CapacityError{Need: len(updates), Limit: kraftRecords, Unit: "settings in one change"}
	}

	size := 0
	for key, value := range updates {
		size += len(key) + len(lo.FromPtr(value)) + kraftRecordOverhead
	}
	if size > kraftBytes {
		return &CapacityError{Need: size, Limit: kraftBytes, Unit: "bytes in one change"}
	}
	return nil
}

// zooKeeperSize returns the size of configs as a JSON object.
func zooKeeperSize(configs map[string]string) int {
	size := 0
	for key, value := range configs {
		escapes := strings.Count(value, `"`) + strings.Count(value, `\`)
		size += len(key) + len(value) + escapes + len(`"":"",`)
	}
	return size
}
