package kafka

import (
	"context"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// FollowerRateKey limits a broker's throttled followers, in bytes per second (KIP-73).
const FollowerRateKey = "follower.replication.throttled.rate"

// FollowerRate returns the broker's [FollowerRateKey] exactly as it was set, or "" if it is not set.
//
// It needs DESCRIBE_CONFIGS on the cluster.
func (c *Client) FollowerRate(ctx context.Context, broker int32) (string, error) {
	resp, err := c.Ask(ctx, broker, &kmsg.DescribeConfigsRequest{
		IncludeSynonyms: true,
		Resources: []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker,
			ResourceName: fmt.Sprint(broker),
			ConfigNames:  []string{FollowerRateKey},
		}},
	})
	if err != nil {
		return "", err
	}

	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return "", fmt.Errorf("read the throttle of broker %d: %s", broker, Reason(err, "DESCRIBE_CONFIGS on the cluster"))
		}
		for _, entry := range r.Configs {
			value := entry.Value
			if len(entry.ConfigSynonyms) > 0 { // a synonym preserves the leading zero that OwnRate writes
				value = entry.ConfigSynonyms[0].Value
			}
			if entry.Name == FollowerRateKey && entry.Source != kmsg.ConfigSourceDefaultConfig && value != nil {
				return *value, nil
			}
		}
	}
	return "", nil
}

// Disks maps broker IDs to their log directories.
type Disks map[int32]Disk

// Disk describes the online log directories of a broker, in bytes.
type Disk struct {
	// Logs maps each partition to the size of its log.
	Logs map[PartitionID]int64
	// Dirs maps each partition to the absolute path of its log directory.
	Dirs map[PartitionID]string
	// Free lists the usable space of each directory that reports it (KIP-827).
	Free []int64
}

// Disks issues DescribeLogDirs to the responsive brokers of s. Those that fail are omitted.
//
// It needs DESCRIBE on the cluster.
func (c *Client) Disks(ctx context.Context, s *Snapshot) Disks {
	disks := AskEach(s.responsive(), func(broker int32) Disk {
		disk, _ := c.disk(ctx, broker)
		return disk
	})
	maps.DeleteFunc(disks, func(_ int32, d Disk) bool { return d.Logs == nil })
	return disks
}

func (c *Client) disk(ctx context.Context, broker int32) (Disk, error) {
	resp, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, c.transport.Broker(broker))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return Disk{}, err
	}

	disk := Disk{Logs: map[PartitionID]int64{}, Dirs: map[PartitionID]string{}}
	for _, dir := range resp.Dirs {
		if dir.ErrorCode == 0 && dir.TotalBytes > 0 {
			disk.Free = append(disk.Free, dir.UsableBytes)
		}
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				if !p.IsFuture {
					id := PartitionID{Topic: t.Topic, Partition: p.Partition}
					disk.Logs[id], disk.Dirs[id] = p.Size, dir.Dir
				}
			}
		}
	}
	return disk, nil
}

// LogDirs returns the absolute paths of a broker's online log directories, on its own host.
//
// It needs DESCRIBE on the cluster.
func (c *Client) LogDirs(ctx context.Context, broker int32) ([]string, error) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // nil would ask for the size of every log
	resp, err := req.RequestWith(ctx, c.transport.Broker(broker))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("list the log directories of broker %d: %s", broker, Reason(err, describeCluster))
	}

	var dirs []string
	for _, dir := range resp.Dirs {
		if dir.ErrorCode == 0 {
			dirs = append(dirs, dir.Dir)
		}
	}
	return dirs, nil
}
