// Package history records the events of a fault injection run: produced records, samples of the cluster's state,
// configuration changes and faults. Whether a run passes is decided from its history alone. All times are milliseconds
// since the start of the run.
package history

import (
	"slices"
)

// Event is one line of events.jsonl. Exactly one of the pointers is set.
type Event struct {
	// At is the completion time, in milliseconds since the start of the run.
	At   float64 `json:"t"`
	Op   *Op     `json:"op,omitempty"`
	View *View   `json:"view,omitempty"`
	// Config is a change of the observers' configuration.
	Config *Config     `json:"config,omitempty"`
	Fault  *Fault      `json:"fault,omitempty"`
	Read   *Read       `json:"read,omitempty"`
	Log    *ReplicaLog `json:"log,omitempty"`
	Mark   *Mark       `json:"mark,omitempty"`
}

// Outcomes of a produced record.
const (
	Acked   = ""        // acknowledged with acks=all, and committed if transactional
	Failed  = "failed"  // rejected; not in the log
	Unknown = "unknown" // indeterminate; may be in the log
	Aborted = "aborted" // in an aborted transaction; invisible to read_committed
)

// Op is one produced record. Seq counts from 0 per producer and partition.
type Op struct {
	Producer  string `json:"p"`
	Topic     string `json:"topic"`
	Partition int32  `json:"k"`
	Seq       int64  `json:"s"`
	// Start and End are milliseconds since the run began.
	Start float64 `json:"b"`
	End   float64 `json:"e"`
	// Offset is valid only if Outcome is Acked.
	Offset  int64  `json:"o"`
	Outcome string `json:"x,omitempty"`
	Err     string `json:"err,omitempty"`
}

// View is one sample of the cluster. High watermarks are read first, then metadata, then log end offsets, so an LEO
// below the HW proves that the replica lagged.
type View struct {
	// From is when the sample began, milliseconds since the run began.
	From float64 `json:"from"`
	// Via is the broker that served the metadata. Brokers may disagree.
	Via        int32       `json:"via"`
	Controller int32       `json:"controller"`
	Brokers    []int32     `json:"brokers"`
	Partitions []Partition `json:"parts"`
}

// Partition is one partition in a View.
type Partition struct {
	Topic    string  `json:"topic"`
	ID       int32   `json:"k"`
	Leader   int32   `json:"leader"`
	Epoch    int32   `json:"epoch"`
	Replicas []int32 `json:"replicas"`
	ISR      []int32 `json:"isr"`
	// HW is the leader's high watermark, or -1 if unknown.
	HW int64 `json:"hw"`
	// LEO maps broker IDs to log end offsets, omitting unresponsive brokers.
	LEO map[int32]int64 `json:"leo,omitempty"`
}

// Config is the observer configuration in effect from this event on.
type Config struct {
	Observers []int32 `json:"observers"`
	// Promote means that observer.promotion is under-min-isr.
	Promote bool `json:"promote,omitempty"`
	// Began is when the request was sent; Event.At is when it was acknowledged.
	Began float64 `json:"began"`
}

// Phases of a fault.
const (
	Inject = "inject"
	Heal   = "heal"
)

// Fault records the injection or healing of a fault.
type Fault struct {
	Name    string  `json:"name"`
	Phase   string  `json:"phase"`
	Targets []int32 `json:"targets"`
	// Began is when the injection started; Event.At is when it was done.
	Began  float64 `json:"began"`
	Detail string  `json:"detail,omitempty"`
}

// The names of the faults during which a node keeps its connections open, but does not respond.
const (
	PauseFault = "pause"
	CutFault   = "cut link"
)

// Stops reports whether the fault halts its targets.
func (f Fault) Stops() bool {
	return slices.Contains([]string{"kill -9", "stop", PauseFault, "power loss", "disk replaced"}, f.Name)
}

// Run is N records of one producer with consecutive sequence numbers at consecutive offsets.
type Run struct {
	Offset   int64  `json:"o"`
	Producer string `json:"p"`
	Seq      int64  `json:"s"`
	N        int64  `json:"n"`
}

// Read is the whole log of a partition as a consumer saw it.
type Read struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"k"`
	Committed bool   `json:"committed"` // isolation level read_committed
	End       int64  `json:"end"`       // the offset at which reading stopped
	Runs      []Run  `json:"runs"`
	// Rack is the consumer's client.rack (KIP-392), or empty if it read from the leader. Broker is the broker that served
	// all the records, or 0 if no single broker did.
	Rack   string `json:"rack,omitempty"`
	Broker int32  `json:"broker,omitempty"`
}

// ReplicaLog summarizes one replica's segment files.
type ReplicaLog struct {
	Broker    int32  `json:"broker"`
	Topic     string `json:"topic"`
	Partition int32  `json:"k"`
	Leader    bool   `json:"leader,omitempty"`
	Batches   int64  `json:"batches"`
	Bytes     int64  `json:"bytes"`
	// SHA256 covers all batches in order, regardless of segment boundaries.
	SHA256 string `json:"sha256"`
	// End is the log end offset.
	End int64 `json:"end"`
	// Err describes the first corruption (CRC, magic, offset order), if any.
	Err string `json:"err,omitempty"`
}

// Mark is a named point in time or value, defined by a scenario.
type Mark struct {
	Name      string `json:"name"`
	Partition int32  `json:"k,omitempty"`
	Value     int64  `json:"value"`
	Text      string `json:"text,omitempty"`
}
