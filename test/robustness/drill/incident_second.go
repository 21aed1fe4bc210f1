// This file injects a second incident during or after the recovery from the first.

package drill

import (
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/test/fakekafka"
)

// timing says when a second incident happens.
type timing int

const (
	never timing = iota
	// beforeSalvage is after the old site has returned from a failover, but before its diverged records are exported.
	beforeSalvage
	afterRecovery
)

func (d *drill) allNodesOnline() bool { return len(d.down) == 0 && d.cut == CutNothing }

// injectBeforeSalvage crashes the site that has just taken over, if the drill has planned that and the old site is
// back.
func (d *drill) injectBeforeSalvage() (injected bool) {
	if d.second != beforeSalvage || !d.failedOver || !d.allNodesOnline() || !d.findRoles() {
		return false
	}

	d.beginSecond("the other site is lost before the salvage")
	d.loseLeadingSite()
	return true
}

// injectAfterRecovery causes another loss in the recovered cluster, if the drill has planned that.
func (d *drill) injectAfterRecovery() (injected bool) {
	if d.second != afterRecovery || !d.allNodesOnline() || !d.findRoles() {
		return false
	}

	d.beginSecond("a second incident")
	d.resetIncidentState()
	if d.layout.hasSites() {
		d.loseLeadingSite(d.someApplicationTopics()...)
	} else {
		d.losePower()
	}
	d.findSurvivors()
	d.noteFault()
	return true
}

func (d *drill) beginSecond(name string) {
	d.recordEvent("incident", name)
	d.logf("# %s", name)
	d.second = never
	d.stranded = nil
	d.previousAdvice = nil
	d.failedOver = false
	d.failoverCompleted = false

	d.lostEarlier = recordSets{}
	for _, p := range d.partitions {
		d.lostEarlier[p] = d.missingFrom(p, d.acknowledged[p], d.full...)
	}
}

// findRoles updates d.full and d.observers from the cluster's configuration. It succeeds only if all topics have the
// same full replicas, and the roles are either unchanged or swapped between the two sites.
func (d *drill) findRoles() bool {
	defaults := d.cluster.Defaults()
	rolesOf := func(p Partition) (observers, full []int32) {
		replicas := slices.Sorted(slices.Values(d.cluster.Partition(p.Topic, p.Index).Replicas))
		return lo.FilterReject(replicas, func(id int32, _ int) bool { return d.isObserver(defaults, p.Topic, id) })
	}

	observers, full := rolesOf(d.active[0])
	for _, p := range slices.Concat(d.partitions, d.internal) {
		if _, theirs := rolesOf(p); !slices.Equal(theirs, full) {
			return false
		}
	}

	isAsBefore := slices.Equal(full, d.full)
	isSwapped := d.layout.hasSites() && slices.Equal(full, d.observers)
	if len(observers) == 0 || !isAsBefore && !isSwapped {
		return false
	}

	d.observers = observers
	d.full = full
	return true
}

// loseLeadingSite crashes the site of the full replicas while the observers lag on some topics. Its disks stay intact.
func (d *drill) loseLeadingSite(lagging ...string) {
	d.cluster.Settle()
	for _, id := range d.observers {
		resume := d.cluster.HoldBack(id, lagging...)
		defer resume()
	}
	d.write(d.active, 5)
	d.work()

	rack := d.layout.rackOf(d.full[0])
	d.stranded = d.layout.nodesIn(rack)
	d.kill(d.stranded...)
}

// recreation describes a topic that is deleted and created again after a failover. Only the lost site holds a group's
// committed offset for the old topic. The recovery must not apply that offset to the new topic.
type recreation struct {
	Partition
	reader Consumer
	isDone bool
}

// loseCommit sometimes prepares a [recreation], by committing an offset that the observers do not replicate. It returns
// the resume functions from [Cluster.HoldBack].
func (d *drill) loseCommit() (resumes []func()) {
	if !d.isSimulated() || len(d.observers) < 2 || d.layout.Topology == stretched || d.random.IntN(2) == 0 {
		return nil
	}

	topic := d.createTopic("sessions", 1, d.full, d.observers)
	d.write(topic, 2)
	for _, id := range d.observers {
		resumes = append(resumes, d.cluster.HoldBack(id, fakekafka.OffsetsTopic))
	}

	spec := fakekafka.ConsumerSpec{Group: "nightly", Topics: []string{topic[0].Topic}, Earliest: true, NoEpochs: true}
	reader := d.cluster.Consumer(spec)
	defer reader.Close()
	if len(reader.Poll()) > 0 && reader.Commit() == nil {
		d.recreation = &recreation{Partition: topic[0], reader: reader}
	}
	return resumes
}

// createDuringOutage sometimes creates a topic after a failover. Kafka places it on the brokers that are online.
func (d *drill) createDuringOutage() {
	online := lo.Filter(brokers, func(id int32, _ int) bool { return d.isOnline(id) })
	if len(online) > 1 && len(d.stranded) > 0 && d.varyWith(d.extra, 4, "incident", "a topic is created meanwhile") {
		d.write(d.createTopic(fmt.Sprint("late-", len(d.partitions)), 1, online, nil), 1)
	}
}

func (d *drill) recreateTopic() {
	r := d.recreation
	if r == nil || r.isDone || !d.failedOver || d.layout.rackOf(d.full[0]) != east {
		return
	}

	d.recordEvent("incident", "a topic is created again")
	d.logf("# delete %s, and create it again", r.Topic)
	d.cluster.(Model).DeleteTopic(r.Topic)
	d.createAssigned(r.Topic, 1, d.observers, d.full)
	r.isDone = true

	for _, records := range []recordSets{d.acknowledged, d.survivors} {
		delete(records, r.Partition)
	}
	d.write([]Partition{r.Partition}, 3)
}

// checkRecreated requires that the group reads the new topic from its start.
func (d *drill) checkRecreated() error {
	r := d.recreation
	d.recreation = nil
	if r == nil || !r.isDone {
		return nil
	}

	d.countCheck(CheckRecreated)
	defer r.reader.Close()
	got := len(r.reader.Poll())
	if want := len(d.readable(r.Partition)); got < want {
		return fmt.Errorf("%w: it gets %d of the %d records of the new topic %s", ErrSkipped, got, want, r.Topic)
	}
	return nil
}
