package drill

import (
	"math/rand/v2"
	"slices"

	"github.com/samber/lo"

	"observer-patch/test/fakekafka"
)

// Layout describes the nodes, racks and Kafka version of the cluster on which a drill runs.
type Layout struct {
	fakekafka.Spec
	// Linked lists the nodes that a network partition (see [Cut]) isolates from the remaining nodes, the applications and
	// the operator.
	Linked []int32
	// Topology describes the cluster if it is one of those that docs/start/concepts.md shows for zones, or stretched.
	Topology string
	// ControllerRacks maps dedicated controllers to their zones, with which they fail.
	ControllerRacks map[int32]string
	// Applications is set if the drill has consumer groups and transactions.
	Applications bool
	// CoordinatorPartitions is the number of partitions of each internal topic.
	CoordinatorPartitions int
}

// layoutSeeds is the number of consecutive seeds that share a layout, so that they can share a real cluster.
const layoutSeeds = 10

// The racks of a layout with two sites.
const (
	east = "east"
	west = "west"
)

// The values of [Layout.Topology].
const (
	fiveControllers  = "3+1 with five controllers"
	threeControllers = "3+1 with three controllers"
	twoPlusOne       = "2+1"
	stretched        = "2+2 with a full replica in each site"
)

// NewLayout returns the layout for a seed. It has five brokers, either in five racks or in two sites, and combined or
// dedicated controllers.
func NewLayout(seed uint64) Layout {
	block := seed / layoutSeeds
	random := rand.New(rand.NewPCG(block, 0))
	l := Layout{
		Spec: fakekafka.Spec{
			Racks:       []string{"zone-1", "zone-2", "zone-3", "zone-4", "zone-5"},
			Controllers: [][]int32{{101}, {1, 2, 3}, {101}}[block%3],
			LogDirs:     2 - int(block%2),
			Version:     []string{"3.9", "4.0", "4.1", "4.1"}[random.IntN(4)],
		},
		Applications:          true,
		CoordinatorPartitions: CoordinatorPartitions,
	}
	l.ELR = l.Version == "4.1"
	switch block % 16 {
	case 0, 5:
		l.Applications = false
	case 2, 3, 10:
		l.spanSites([]int32{101})
	case 4, 12:
		l.Linked = []int32{1}
	case 6, 14:
		l.spanSites([]int32{101, 102, 103}, 101)
	case 7, 15:
		l.spanSites([]int32{101, 102, 103}, 101, 102)
	case 8:
		l.spanZones(fiveControllers, 1, 2, 3, 4, 5)
	case 9:
		l.spanZones(threeControllers, 1, 2, 3)
	case 11:
		l.spanSites([]int32{101, 102, 103}, 101)
		l.Topology = stretched
	case 13:
		l.spanZones(twoPlusOne, 1, 2, 4)
	}
	return l
}

// DefaultsLayout returns a layout with two sites, no network faults, and internal topics of Kafka's default size.
func DefaultsLayout() Layout {
	return Layout{
		Spec: fakekafka.Spec{
			Racks:       []string{east, east, east, west, west},
			Controllers: []int32{101},
			Version:     "4.1",
			ELR:         true,
		},
		Applications:          true,
		CoordinatorPartitions: 50,
	}
}

// spanSites puts brokers 1 to 3 and the controllers inTheEast in the east site, which a network partition can isolate.
func (l *Layout) spanSites(controllers []int32, inTheEast ...int32) {
	l.Racks = []string{east, east, east, west, west}
	l.Controllers = controllers
	l.Linked = append([]int32{1, 2, 3}, inTheEast...)
}

// spanZones puts a dedicated controller into the zone of each given broker.
func (l *Layout) spanZones(topology string, beside ...int32) {
	l.Topology, l.Controllers, l.ControllerRacks = topology, nil, map[int32]string{}
	for i, broker := range beside {
		l.Controllers = append(l.Controllers, int32(101+i))
		l.ControllerRacks[int32(101+i)] = l.rackOf(broker)
	}
}

// nodesIn returns the brokers and the current controllers of a rack.
func (l *Layout) nodesIn(rack string) []int32 {
	return slices.Concat(
		lo.Filter(brokers, func(id int32, _ int) bool { return l.rackOf(id) == rack }),
		lo.Filter(l.Controllers, func(id int32, _ int) bool { return l.ControllerRacks[id] == rack }),
	)
}

func (l *Layout) hasSites() bool { return l.Racks[0] == east }

func (l *Layout) rackOf(broker int32) string { return l.Racks[broker-1] }

func (l *Layout) isLinked(id int32) bool { return slices.Contains(l.Linked, id) }

func (l *Layout) hasCombinedNodes() bool { return slices.Contains(brokers, l.Controllers[0]) }
