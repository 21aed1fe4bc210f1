package state

import "github.com/dustin/go-humanize"

// Certainty says how much is known about a [Loss].
type Certainty string

// The certainties. The empty string means the same as Unknown.
const (
	Unknown Certainty = "unknown"
	AtLeast Certainty = "at-least"
	Exactly Certainty = "exactly"
)

// Loss is the number of records that one incident has taken from a partition, or the sum for several partitions.
//
// It counts the distinct records that a former replica had and that the leader lacked when a salvage first compared
// them. It leaves out transaction markers, uncommitted transactions, and records that their producer's retry has
// written again. A log does not show what was acknowledged, so a record whose producer gave up waiting counts too. A
// decision does not change the loss: replayed records were lost all the same. If a later incident takes the replayed
// copies, they are undecided again in their first incident, and do not count twice while its export is within reach.
//
// A loss is exact only after an election, and only if each replica that was offline has returned with its disk. No
// client can detect records that a power loss has taken from all of these disks.
type Loss struct {
	Certainty Certainty `json:"certainty"`
	// Records is 0 if the loss is unknown, and positive for AtLeast.
	Records int64 `json:"records"`
}

// Plus returns the sum of two losses, which is exact only if both are.
func (l Loss) Plus(other Loss) Loss {
	records := l.Records + other.Records
	switch {
	case l.Certainty == Exactly && other.Certainty == Exactly:
		return Loss{Certainty: Exactly, Records: records}
	case records > 0:
		return Loss{Certainty: AtLeast, Records: records}
	}
	return Loss{Certainty: Unknown}
}

// String returns "unknown", "at least 1,200" or "exactly 0".
func (l Loss) String() string {
	switch l.Certainty {
	case Exactly:
		return "exactly " + humanize.Comma(l.Records)
	case AtLeast:
		return "at least " + humanize.Comma(l.Records)
	}
	return string(Unknown)
}

// Claim is like [Loss.String], with the condition of an exact count. A disk does not show what never reached it.
func (l Loss) Claim() string {
	if l.Certainty == Exactly {
		return l.String() + ", unless a power loss has erased more"
	}
	return l.String()
}
