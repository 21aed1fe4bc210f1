// This file injects site failures and network partitions. "The link" is the network between the nodes in
// [Layout.Linked] and the rest of the cluster.

package drill

import (
	"github.com/samber/lo"
)

// partitionKind is a kind of network partition.
type partitionKind struct {
	name string
	cut  Cut
}

var partitionKinds = []partitionKind{
	{name: "cut off from everything", cut: CutAll},
	{name: "cut off from the controllers", cut: CutControllers},
	{name: "cut off outbound only", cut: CutOutbound | CutControllers},
	{name: "cut off inbound only", cut: CutInbound},
}

// loseSite crashes or isolates the east site while applications are running and the observers may be lagging.
func (d *drill) loseSite() {
	d.recordEvent("incident", "lost site")
	// Usually open a transaction before the observers fall behind. They then hold its records, but may miss its marker.
	if d.random.IntN(3) > 0 {
		d.send(d.payments)
	}
	resumes := d.holdObserversBack()
	d.write(d.active, 3)
	for range d.random.IntN(3) {
		if d.vary(3, "incident", "an aborted transaction") {
			d.abort(d.payments)
		}
		d.commit(d.payments)
		d.send(d.payments)
	}
	if !d.vary(3, "incident", "an open transaction") {
		d.commit(d.payments)
	}
	// A real client would block the drill while it retries.
	retriesCommit := d.payments.open == nil && d.seed%2 == 0 && d.isSimulated()
	if retriesCommit {
		d.send(d.payments)
	}
	d.consume()
	restartsEmpty := d.vary(8, "incident", "the site restarts with empty disks")
	switch {
	case restartsEmpty:
		d.kill(d.shuffled(d.layout.Linked)...)
		d.wipe(d.layout.Linked...)
	case d.vary(3, "incident", "the site is down"):
		resumes = append(resumes, d.loseCommit()...)
		d.kill(d.shuffled(d.layout.Linked)...)
		d.strand(d.layout.Linked...)
	default:
		d.cutLink(partitionKinds[pick(d, 0, 0, 0, 1, 1, 2, 3)])
	}
	for _, resume := range resumes {
		resume()
	}
	if restartsEmpty {
		d.start(d.shuffled(d.layout.Linked)...)
	}
	if len(d.down) > 0 && d.varyWith(d.extra, 3, "incident", "a part of the site returns") {
		d.settle()
		d.returnOneBroker()
	}

	d.unsettled = true
	if retriesCommit {
		d.recordEvent("incident", "a commit during the outage")
		d.commit(d.payments)
	} else if d.payments.open != nil && d.vary(2, "incident", "an abandoned transaction") {
		d.payments = d.newProducer("successor", applicationHost)
	}
	d.restartConsumers()
	d.consume()
}

// holdObserversBack usually makes the observers lag on some topics, which can differ between the observers.
func (d *drill) holdObserversBack() (resumes []func()) {
	if d.random.IntN(4) == 0 {
		return nil
	}
	d.recordEvent("incident", "lagging observers")
	d.cluster.Settle()
	topics := d.someApplicationTopics()
	for _, id := range d.observers {
		if d.random.IntN(4) == 0 {
			topics = d.someApplicationTopics()
		}
		d.logf("# broker %d falls behind on %v", id, topics)
		resumes = append(resumes, d.cluster.HoldBack(id, topics...))
	}
	return resumes
}

// isolateBroker cuts off one broker that holds full replicas and leads some partitions.
func (d *drill) isolateBroker() {
	d.recordEvent("incident", "one broker cut off")
	kind := pick(d, partitionKinds...)
	if d.layout.hasCombinedNodes() {
		kind = partitionKinds[0] // the simulation cannot isolate a node's broker and controller separately
	}
	d.cutLink(kind)
	d.write(d.active, 2)
	d.work()
}

// cutLink starts a network partition. The isolated nodes keep running, and local producers keep writing to them.
func (d *drill) cutLink(kind partitionKind) {
	d.recordEvent("incident", kind.name)
	d.settle()
	d.readExternally()
	d.logf("# %v: %s", d.layout.Linked, kind.name)
	d.cut = kind.cut
	d.cluster.SetCut(d.cut)
	d.stranded = lo.Union(d.stranded, d.layout.Linked)
	d.unsettled = true
	d.writeBehindLink()
	if d.isSimulated() && d.layout.hasSites() && d.random.IntN(2) == 0 {
		local := d.newProducer(east, d.full[0])
		d.unsettled = false // do not wait, so that the writes happen before the leader's lease expires
		d.send(local)
		d.commit(local)
		d.unsettled = true
	}
}

// bringBack ends any network partition, and allows the operator to start the stranded nodes.
func (d *drill) bringBack() {
	d.logf("# back in reach: %v", d.stranded)
	d.stranded = nil
	if d.cut != CutNothing {
		d.recordEvent("operator", "the link is healed")
		d.cut = CutNothing
		d.cluster.SetCut(d.cut)
		d.unsettled = true
	}
}

// fence kills the isolated nodes, as an operator must do before passing --fenced.
func (d *drill) fence() {
	if d.cut != CutNothing && len(d.running(d.layout.Linked)) > 0 {
		d.recordEvent("operator", "stops the old site")
		d.writeBehindLink()
		d.kill(d.layout.Linked...)
	}
}

// survivingController returns the controller on which a lost quorum can be recovered.
func (d *drill) survivingController() (id int32, found bool) {
	survivors := d.inReach(d.layout.Controllers)
	if d.layout.hasCombinedNodes() || len(survivors) == 0 || 2*len(survivors) > len(d.layout.Controllers) {
		return 0, false
	}
	return survivors[0], true
}

// recoverQuorum makes the surviving controller the only voter. It sometimes leaves the old site running with its own
// quorum, but only if automatic promotion is off, so that no observer can become a leader without a failover.
func (d *drill) recoverQuorum() {
	if d.random.IntN(2) == 0 || d.cluster.Defaults()[promotionKey] != "" {
		d.fence()
	}
	id, _ := d.survivingController()
	d.logf("# recover the quorum on %d", id)
	d.cluster.RecoverQuorum(id)
	retired := lo.Without(d.layout.Controllers, id)
	d.down = lo.Without(d.down, retired...)
	d.stranded = lo.Without(d.stranded, retired...)
	d.layout.Linked = lo.Without(d.layout.Linked, retired...)
	d.layout.Controllers = []int32{id}
	d.unsettled = true
}

// quorumIsBehindLink reports whether the active controller is on the isolated side, and has fenced the other brokers.
func (d *drill) quorumIsBehindLink() bool {
	isolated := lo.CountBy(d.running(d.layout.Controllers), d.layout.isLinked)
	return d.cut&CutControllers != 0 && 2*isolated > len(d.layout.Controllers)
}
