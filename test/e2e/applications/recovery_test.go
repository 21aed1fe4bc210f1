// Package applications runs real Kafka applications through a complete disaster recovery. The site east fails while the
// observers in west lag behind. The test fails over to west, writes new records, and restarts east's brokers in two
// stages. It then exports the lost records with 'observerctl salvage', copies them back, and switches back to east.
//
// Each application must end with a correct result, either automatically or after the test, acting as the application's
// owner, has followed the instructions of 'salvage report'.
//
// A failed check does not stop the test, so that one run reports every affected application.
package applications

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework/tier"
)

// scenario describes the brokers of each site, and any faults in addition to the loss of east.
type scenario struct {
	// east lists the brokers with the full replicas, and west lists the observer brokers.
	east, west []int32
	// losesTierMetadata makes the failover lose the last records of __remote_log_metadata, after the brokers in west have
	// already consumed them.
	losesTierMetadata bool
}

func TestThreePlusOne(t *testing.T) {
	tier.Shard(t, "failover")
	run(t, scenario{east: []int32{1, 2, 3}, west: []int32{4}, losesTierMetadata: true})
}

// phase is a period in which the applications write.
type phase int

const (
	replicated phase = iota // both sites get the records
	lost                    // only east gets the records of the lagging topics
	inWest                  // after the failover
	backInEast              // after the failback
)

// application is a workload, together with the actions that its owner takes after a data loss.
type application interface {
	// start creates the topics, and starts any long-running clients.
	start(s *sites)
	// work writes the records of a phase, and waits until they are processed.
	work(s *sites, p phase)
	// destinations maps a topic to the topic into which its lost records are copied. It omits the topics whose lost
	// records the owner does not need.
	destinations() map[string]string
	// verify checks the application's result. If the result is wrong, 'salvage report' must list an action for the owner,
	// and that action must correct the result.
	verify(s *sites)
}

func run(t *testing.T, sc scenario) {
	s := startSites(t, sc)
	applications := []application{
		billing{},
		&counter{id: "clicks", lagsEverywhere: true},
		&counter{id: "visits"},
		copier{},
		changeData{},
		schemaHistory{},
		expiring{},
		tiered{},
	}
	work := func(p phase) {
		for _, a := range applications {
			a.work(s, p)
		}
	}

	s.step("normal operation", func() {
		for _, a := range applications {
			a.start(s)
		}
		work(replicated)
	})
	s.step("west falls behind", func() {
		s.stopReplication()
		work(lost)
	})
	s.step("east is lost", s.loseEast)
	s.step("failover", s.failOver)
	s.step("new writes", func() { work(inWest) })

	s.step("one broker returns", func() { s.Restart(s.east[0]) })
	s.step("first salvage", s.salvage)
	s.step("the other brokers return", func() { s.Restart(s.east[1:]...) })
	s.step("second salvage", s.salvage)
	s.step("the owners copy their records", func() { s.copyLostRecords(applications) })

	s.step("failback", s.failBack)
	s.step("writes in east", func() { work(backInEast) })
	for _, a := range applications {
		s.step(fmt.Sprintf("verify %T", a), func() { a.verify(s) })
	}

	s.awaitAllCopies()
	s.awaitSuccess("status")
}

func (s *sites) failOver() {
	s.command(exit.Done, "failover", "--to", "west", "--fenced", "--yes")
	s.assertLeadersIn(s.west)
}

// salvage runs 'observerctl salvage' while the applications are idle, and checks that it writes nothing to their
// topics.
func (s *sites) salvage() {
	before := s.recordsInWest()
	s.command(exit.Done, "salvage", "--yes", "--export-dir", s.newExportDir())

	for topic, records := range s.recordsInWest() {
		assert.Zero(s, len(records.without(before[topic])), "records that salvage has written to %s", topic)
	}
}

func (s *sites) copyLostRecords(applications []application) {
	s.command(exit.Done, "salvage", "report")
	dir := s.export().Dir
	s.command(exit.Refused, "salvage", "copy", dir, profiles, "--to", profiles, "--yes")

	for _, a := range applications {
		for source, destination := range a.destinations() {
			s.command(exit.Done, "salvage", "copy", dir, source, "--to", destination, "--yes")
		}
	}
}

func (s *sites) failBack() {
	switchover := []string{"switchover", "--to", "east", "--all"}
	s.awaitSuccess(slices.Concat(switchover, []string{"--dry-run"})...)

	s.command(exit.Done, append(switchover, "--yes")...)
	s.assertLeadersIn(s.east)
	s.AwaitSameLogs()
}
