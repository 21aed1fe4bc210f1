package fakekafka

import (
	"slices"
	"time"

	"observer-patch/test/framework/segment"
)

// Stop shuts nodes down cleanly, one after another.
func (c *Cluster) Stop(ids ...int32) {
	defer c.lock()()
	for _, id := range ids {
		if n := c.nodes[id]; n.serving && n.stale == nil && c.hasQuorum() {
			c.fence(n) // on a combined node, the broker shuts down before the controller
		}
		c.nodes[id].halt(false)
		c.reconcile()
	}
}

// Kill crashes nodes simultaneously. Their sessions expire in the given order, and their logs stay intact.
func (c *Cluster) Kill(ids ...int32) {
	defer c.lock()()
	for _, id := range ids {
		c.nodes[id].halt(true)
	}
	c.freezeDisconnected() // another controller may have taken over
	for _, id := range ids {
		if c.isBroker(id) && c.hasQuorum() {
			c.fence(c.broker(id))
		}
	}
	c.reconcile()
}

func (n *node) halt(crashed bool) {
	if n.running {
		n.running = false
		n.serving = false
		n.crashed = crashed
		n.stoppedAt = time.Now()
	}
}

// Start starts stopped nodes in the given order, with working fetchers and log directories. A broker serves requests
// only once there is a quorum to register with.
func (c *Cluster) Start(ids ...int32) {
	defer c.lock()()
	for _, id := range ids {
		if n := c.nodes[id]; !n.running {
			n.running = true
			n.paused = false
			n.pausedOn = nil
			n.failedDirs, n.failedLogs = nil, nil
			if c.isBroker(id) {
				c.restartUnsaved(id)
			}
			c.reconcile()
		}
	}
}

// Unregister removes the registration of a stopped broker, as kafka-cluster.sh does. Its replicas stay assigned.
func (c *Cluster) Unregister(broker int32) {
	defer c.lock()()
	c.broker(broker).unregistered = true
	c.applyConfigs()
}

// RemovePatch gives a stopped broker stock jars; see [Spec.Stock].
func (c *Cluster) RemovePatch(broker int32) {
	defer c.lock()()
	c.spec.Stock = append(slices.Clone(c.spec.Stock), broker)
}

// Pause stops the fetchers of brokers until [Cluster.Resume] or a restart. The brokers keep serving requests.
func (c *Cluster) Pause(brokers ...int32) { c.setPaused(brokers, true) }

// PauseTopics is like [Cluster.Pause], but affects only the given topics.
func (c *Cluster) PauseTopics(broker int32, topics ...string) {
	defer c.lock()()
	c.broker(broker).pausedOn = append(c.broker(broker).pausedOn, topics...)
	c.replicateAll()
}

// Resume undoes [Cluster.Pause] and [Cluster.PauseTopics].
func (c *Cluster) Resume(brokers ...int32) { c.setPaused(brokers, false) }

func (c *Cluster) setPaused(brokers []int32, paused bool) {
	defer c.lock()()
	for _, id := range brokers {
		c.broker(id).paused = paused
		c.broker(id).pausedOn = nil
	}
	c.replicateAll()
}

// AppendUncommitted gives a stopped broker a record that it alone had fetched from its last leader.
func (c *Cluster) AppendUncommitted(topic string, partition, broker int32, r segment.Record) {
	defer c.lock()()
	l := c.partition(topic, partition).logs[broker]
	header := plainBatch(time.Now().UnixMilli())
	header.FirstOffset, header.PartitionLeaderEpoch = l.end, l.latestEpoch()
	records := []segment.Record{r}
	l.append(&batch{
		base:     l.end,
		end:      l.end + 1,
		epoch:    header.PartitionLeaderEpoch,
		producer: producer{producerID: none, producerEpoch: none},
		records:  records,
		raw:      encodeBatch(header, records),
	})
}

// LoseTail removes the last n offsets from every log of stopped brokers, as a power loss does.
func (c *Cluster) LoseTail(n int64, brokers ...int32) {
	defer c.lock()()
	for p := range c.partitions() {
		for _, id := range brokers {
			if l := p.logs[id]; l != nil {
				l.loseFrom(l.end - n)
			}
		}
	}
}

// Truncate truncates a stopped broker's replica to an offset. It does nothing if the broker has no such replica.
func (c *Cluster) Truncate(topic string, partition, broker int32, offset int64) {
	defer c.lock()()
	if l := c.partition(topic, partition).logs[broker]; l != nil {
		l.loseFrom(offset)
	}
}

// loseFrom drops the end of a log. Kafka recovers the log end offset from the last batch.
func (l *log) loseFrom(offset int64) {
	l.truncate(max(l.start, offset))
	if len(l.batches) > 0 {
		l.truncate(max(l.activeSegment, l.batches[len(l.batches)-1].end))
	}
	if l.refusal != nil && l.end <= l.refusal.fork {
		l.refusal = nil
	}
}

// ForgetWatermark resets a replica's high watermark, as a crash does before Kafka's first checkpoint of it.
func (c *Cluster) ForgetWatermark(topic string, partition, broker int32) {
	defer c.lock()()
	c.partition(topic, partition).logs[broker].highWatermark = 0
}

// ReplaceDisk deletes all logs of stopped brokers.
func (c *Cluster) ReplaceDisk(brokers ...int32) {
	defer c.lock()()
	for _, id := range brokers {
		c.broker(id).crashed = true // the clean shutdown marker is gone as well
		c.broker(id).deleteSaved()
		for p := range c.partitions() {
			p.logs[id] = nil
		}
	}
}

// SetFreeSpace sets the usable bytes that each log directory of a broker reports. Writes do not change them.
func (c *Cluster) SetFreeSpace(broker int32, bytes int64) {
	defer c.lock()()
	c.broker(broker).freeBytes = &bytes
}

// FailLogDir takes a log directory, counted from 0, offline until the broker restarts (KIP-858).
func (c *Cluster) FailLogDir(broker int32, dir int) {
	defer c.lock()()
	b := c.broker(broker)
	for p := range c.partitions() {
		if p.logs[broker] != nil && c.dirOf(p, broker) == dir {
			b.failedLogs = append(b.failedLogs, p.name())
		}
	}
	b.failedDirs = append(b.failedDirs, dir)
	for p := range c.partitions() {
		if c.dirFailed(p, broker) && c.hasQuorum() {
			c.removeFromISR(p, broker)
		}
	}
	c.replicateAll()
}

// dirOf returns the log directory of a replica. Like Kafka, it places no new replica in a directory that has failed.
func (c *Cluster) dirOf(p *partition, broker int32) int {
	b := c.broker(broker)
	dir := int(p.index) % c.spec.LogDirs
	if slices.Contains(b.failedDirs, dir) && !slices.Contains(b.failedLogs, p.name()) {
		return (dir + 1) % c.spec.LogDirs
	}
	return dir
}

func (c *Cluster) dirFailed(p *partition, broker int32) bool {
	return slices.Contains(c.broker(broker).failedDirs, c.dirOf(p, broker))
}

// Expire deletes all committed records of a topic on its online replicas, as retention does.
func (c *Cluster) Expire(topic string) {
	c.eachOnlineLog(topic, func(l *log) { l.advanceStart(l.highWatermark) })
}

// ExpireOn makes only the given brokers delete the records of a topic below an offset. Real brokers apply retention
// independently of each other.
func (c *Cluster) ExpireOn(topic string, offset int64, brokers ...int32) {
	defer c.lock()()
	for _, p := range c.topic(topic).partitions {
		for _, id := range brokers {
			p.logs[id].advanceStart(min(offset, p.logs[id].highWatermark))
		}
	}
}

// LoseStart makes a broker lose the segments of a topic below an offset.
func (c *Cluster) LoseStart(topic string, offset int64, broker int32) {
	defer c.lock()()
	for _, p := range c.topic(topic).partitions {
		l := p.logs[broker]
		start := l.start
		l.advanceStart(offset)
		l.lostStart = &start
	}
}

// CopyGaps makes a broker's copy of partition 0 depend on the records up to an offset, as one of a compacted log does.
func (c *Cluster) CopyGaps(topic string, end int64, broker int32) {
	defer c.lock()()
	c.topic(topic).partitions[0].logs[broker].gapsEnd = end
}

// SetOldCopy makes a broker report old segments of partition 0 as "old-copy" or "old-keys". "" ends the report.
func (c *Cluster) SetOldCopy(kind, topic string, broker int32, directory string) {
	defer c.lock()()
	b := c.broker(broker)
	if b.oldCopies == nil {
		b.oldCopies = map[string]string{}
	}
	b.oldCopies[kind+"."+topic+"-0"] = directory
}

// DeleteRecords deletes the committed records of a topic below an offset, on its online replicas.
func (c *Cluster) DeleteRecords(topic string, offset int64) {
	c.eachOnlineLog(topic, func(l *log) { l.advanceStart(min(offset, l.highWatermark)) })
}

// Compact runs the log cleaner on the online replicas of a topic. It removes only whole batches.
func (c *Cluster) Compact(topic string) { c.eachOnlineLog(topic, (*log).compact) }

func (c *Cluster) eachOnlineLog(topic string, change func(*log)) {
	defer c.lock()()
	for _, p := range c.topic(topic).partitions {
		for _, id := range p.Replicas {
			if c.online(p, id) && p.logs[id] != nil {
				change(p.logs[id])
			}
		}
	}
}
