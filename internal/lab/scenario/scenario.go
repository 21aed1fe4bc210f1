// Package scenario holds the fault matrix: what is done to a cluster, and how the recorded history is judged.
package scenario

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"observer-patch/internal/lab/cluster"
	"observer-patch/internal/lab/history"
	"observer-patch/internal/upstream/release"
)

// Scenario is one row of the fault matrix.
type Scenario struct {
	ID, Title string
	// Expect is what has to happen, in one sentence.
	Expect string
	// Setup changes the usual plan, nil for none.
	Setup func(p *Plan)
	// Applies returns why the scenario makes no sense for a plan, empty when it does.
	Applies func(p Plan) string
	// Breaks are common rules that do not hold here; they become notes.
	Breaks []string
	// Limit bounds the run, 0 for ten minutes.
	Limit time.Duration
	Run   func(l *Lab)
	// Judge adds to the common rules. It is a pure function of the history and the plan.
	Judge func(h history.History, p Plan, o *Outcome)
}

// The usual cluster: brokers 1 to 3 in three zones, and broker 4, which is an observer.
const Observer = int32(4)

// MinISR is min.insync.replicas of the plan's topic, unless the plan has another one.
const MinISR = 2

// Plan is what a run was going to do. It is stored with the run.
type Plan struct {
	Scenario string       `json:"scenario"`
	Release  string       `json:"release"`
	Mode     release.Mode `json:"mode"`
	// Topic has one partition per entry of Assignment, each a list of broker ids.
	Topic      string    `json:"topic"`
	Assignment [][]int32 `json:"assignment"`
	MinISR     int       `json:"min_isr"`
	// TopicConfig are further settings of the topic, name=value.
	TopicConfig []string `json:"topic_config,omitempty"`
	// Observers are the brokers that are observers when the run begins; Promote says that they join the
	// ISR automatically when it is too small.
	Observers []int32 `json:"observers"`
	Promote   bool    `json:"promote,omitempty"`
	// TextFile means that the observers come from the text file.
	TextFile    bool `json:"text_file,omitempty"`
	Brokers     int  `json:"brokers"`
	Controllers int  `json:"controllers"`
	// Linked is a broker behind a link that can be cut.
	Linked int32 `json:"linked,omitempty"`
	// Stock are nodes that start on the jars of the release as it was published.
	Stock []int32 `json:"stock_nodes,omitempty"`
	// Next is the release that nodes are upgraded to.
	Next string `json:"next,omitempty"`
	// Seed and Seconds belong to random faults.
	Seed    uint64 `json:"seed,omitempty"`
	Seconds int    `json:"seconds,omitempty"`
	// Settings are the properties that differ from upstream's defaults and decide about time.
	Settings map[string]string `json:"settings"`
	Date     string            `json:"date"`
	// Machine and Java say where times were taken.
	Machine string `json:"machine"`
	Java    string `json:"java"`
	// Commit is the project's commit whose tool ran the scenario.
	Commit string `json:"commit"`
	// Jars are the patched jars, with their SHA-256.
	Jars map[string]string `json:"jars"`
}

// Names of class paths for Plan.Stock and Lab.Roll: the release as it was published, and the patched jars of
// Plan.Next.
const (
	Stock = "stock"
	Next  = "next"
)

// NewPlan returns the plan of the scenario for a release. Facts about the machine and the jars are the caller's.
func (s Scenario) NewPlan(version string, mode release.Mode) Plan {
	p := Plan{Scenario: s.ID, Release: version, Mode: mode, Topic: strings.ToLower(s.ID), MinISR: MinISR,
		Assignment: [][]int32{{1, 2, 3, 4}, {2, 3, 1, 4}, {3, 1, 2, 4}}, Observers: []int32{Observer},
		Brokers: 4, Controllers: 1, Settings: cluster.Settings()}
	if s.Setup != nil {
		s.Setup(&p)
	}
	if mode == release.ZK {
		p.Controllers = 0
	}
	if p.Promote {
		// A follower that asks a new leader too early waits so long, and again after it has cut its log. With the default
		// of 1 s, an observer may need 2.6 s to join.
		p.Settings["replica.fetch.backoff.ms"] = "200"
	}
	return p
}

// controllers returns the ids of the nodes that elect leaders; ZooKeeper's server counts as one.
func (p Plan) controllers() []int32 {
	if p.Mode == release.ZK {
		return []int32{cluster.ZooKeeperID}
	}
	return ids(cluster.FirstController, p.Controllers)
}

// nodes returns all controllers and brokers, controllers first.
func (p Plan) nodes() []int32 {
	return append(ids(cluster.FirstController, p.Controllers), ids(1, p.Brokers)...)
}

// ids returns n ids from first on.
func ids(first int32, n int) []int32 {
	var out []int32
	for i := range n {
		out = append(out, first+int32(i))
	}
	return out
}

// All returns every scenario in the order of the matrix.
func All() []Scenario {
	all := slices.Concat(crashes(), changes(), promotions(), recordLosses(), upgrades(), random(), region())
	slices.SortStableFunc(all, func(a, b Scenario) int { return a.row() - b.row() })
	return all
}

// row returns the number in the id: 18 for S18-disk.
func (s Scenario) row() int {
	var n int
	_, _ = fmt.Sscanf(s.ID, "S%d", &n) // every id has one
	return n
}

// Find returns the scenario with the id, in any case of letters.
func Find(id string) (Scenario, error) {
	var known []string
	for _, s := range All() {
		if strings.EqualFold(s.ID, id) {
			return s, nil
		}
		known = append(known, s.ID)
	}
	return Scenario{}, fmt.Errorf("unknown scenario %q: expected one of %s", id, strings.Join(known, ", "))
}
