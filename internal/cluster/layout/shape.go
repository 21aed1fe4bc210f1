package layout

import (
	"fmt"

	"github.com/samber/lo"
)

// Shape is the number of full replicas and observers that each partition of a topic should have, optionally by rack.
type Shape struct {
	// Replicas describes the full replicas.
	Replicas  []Constraint `json:"replicas,omitempty"`
	Observers []Constraint `json:"observers,omitempty"`
	// Exact is set if the operator has chosen the number of full replicas. Otherwise, the planner raises that number to
	// min.insync.replicas + 1 if there are enough brokers.
	Exact bool `json:"exact,omitempty"`
	// Home lists the racks that held the full replicas when the shape was stored. If these racks contain only observers,
	// as after a switchover or a failover, the planner swaps Replicas and Observers.
	Home []string `json:"home,omitempty"`
	// Partitions is the topic's partition count when the shape was last applied. Kafka places partitions that are added
	// later by its own rules.
	Partitions int `json:"partitions,omitempty"`
}

// Constraint requires Count replicas in a rack. An empty rack matches any.
type Constraint struct {
	Count       int `json:"count"`
	Constraints struct {
		Rack string `json:"rack"`
	} `json:"constraints,omitzero"`
}

// AnyRack returns the constraints for n replicas that may be in any rack.
func AnyRack(n int) []Constraint { return []Constraint{{Count: n}} }

// Counts returns the sums over all racks.
func (s Shape) Counts() Counts {
	count := func(c Constraint) int { return c.Count }
	return Counts{Full: lo.SumBy(s.Replicas, count), Observers: lo.SumBy(s.Observers, count)}
}

// Counts is a number of full replicas and of observers. In text and JSON, three and one are written as "3+1".
type Counts struct{ Full, Observers int }

// Covers reports whether c has at least the given number of full replicas, and at least the given number of observers.
func (c Counts) Covers(other Counts) bool {
	return c.Full >= other.Full && c.Observers >= other.Observers
}

// Total returns the number of replicas of either role.
func (c Counts) Total() int { return c.Full + c.Observers }

func (c Counts) String() string { return fmt.Sprintf("%d+%d", c.Full, c.Observers) }

// MarshalText encodes the counts as [Counts.String] does.
func (c Counts) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText is the inverse of [Counts.MarshalText].
func (c *Counts) UnmarshalText(text []byte) error {
	if _, err := fmt.Sscanf(string(text), "%d+%d", &c.Full, &c.Observers); err != nil || !c.Covers(Counts{}) {
		return fmt.Errorf("replica counts %q: expected two numbers, such as 3+1", text)
	}
	return nil
}
