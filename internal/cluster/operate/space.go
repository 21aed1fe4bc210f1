package operate

import (
	"maps"
	"slices"

	"github.com/dustin/go-humanize"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
)

// usableShare is the fraction of a broker's free space that new replicas may use. The rest allows for log growth.
const usableShare = 0.9

// Space lists the receiving brokers whose free space [CheckSpace] could not fully check.
type Space struct {
	// Unchecked lists the brokers for which the size of a log or the free space is unknown.
	Unchecked []int32
	// NeedSeparateDisks lists the brokers that have room only if their log directories are on separate file systems.
	// Kafka reports the free space of a shared file system once per directory, which looks the same as separate, equal
	// disks.
	NeedSeparateDisks []int32
}

// CheckSpace refuses moves for which a broker lacks the disk space. It ignores the space that the moves will free,
// because old replicas are deleted last.
func CheckSpace(s *kafka.Snapshot, moves []Move, disks kafka.Disks) (space Space, err error) {
	type demand struct {
		total, largest int64
		unknown        bool
	}

	demands := map[int32]demand{}
	for _, m := range moves {
		size, known := disks[s.Partition(m.Topic, m.Partition).Leader].Logs[m.PartitionID]
		for _, broker := range m.Copies {
			d := demands[broker]
			missing := max(0, size-disks[broker].Logs[m.PartitionID])
			d.total += missing
			d.largest = max(d.largest, missing)
			d.unknown = d.unknown || !known
			demands[broker] = d
		}
	}

	for _, broker := range slices.Sorted(maps.Keys(demands)) {
		d := demands[broker]
		free := disks[broker].Free
		if d.unknown || len(free) == 0 {
			space.Unchecked = append(space.Unchecked, broker)
		}
		if len(free) == 0 {
			continue
		}

		var total int64
		for _, bytes := range free {
			total += bytes
		}

		if float64(d.total) > usableShare*float64(total) {
			return space, advice.Refusef("too little disk: broker %d would receive %s, and has %s free, of which a tenth must "+
				"remain; enlarge its disk, or add a broker", broker, humanize.Bytes(uint64(d.total)), humanize.Bytes(uint64(total)))
		}
		if d.largest > slices.Max(free) {
			return space, advice.Refusef("too little disk: broker %d would receive a log of %s, which fits in none of its log "+
				"directories; enlarge one", broker, humanize.Bytes(uint64(d.largest)))
		}
		if float64(d.total) > usableShare*float64(slices.Max(free)) {
			space.NeedSeparateDisks = append(space.NeedSeparateDisks, broker)
		}
	}
	return space, nil
}
