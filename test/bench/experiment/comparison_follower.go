// This part of the comparison judges the observer's lag against an ordinary follower on the same link.

package experiment

import (
	"fmt"
	"math/rand/v2"
	"time"

	"observer-patch/test/framework/link"
	"observer-patch/test/framework/report"
)

const (
	followerRounds   = 10
	followerDuration = 4 * time.Second
	// lagMargin is the target for the observer's lag, as a multiple of the follower's.
	lagMargin = 1.25
)

// lagQuantiles are the figures of each window.
var lagQuantiles = []struct {
	name string
	p    float64
}{{"p50", 0.5}, {"p99", 0.99}}

var followerMethod = fmt.Sprintf(`**Against a follower.** Afterwards, the same broker in west becomes an ordinary
follower, in the ISR, for another topic. It runs the patched jars for both topics, so this measures the observer's role
and not the patch. In each of %d rounds, the producer writes for %s to each of the two topics, in random order. It uses
acks=1, because the follower would otherwise slow it down. Ratios are geometric means over the rounds, with 95 %%
confidence intervals.

**The target for the lag has changed.** It used to be a p99 of two round trips plus 10 ms. Such a limit also measures
the machine, which runs all brokers and clients. The target is now at most %v times the follower's lag.`,
	followerRounds, followerDuration, lagMargin)

// measureAgainstFollower records, by round trip and role, the [lagQuantiles] of each round in milliseconds.
func (c *twoCopies) measureAgainstFollower(producer *application) {
	topic := topicOf[viaFollower]
	check(c.source.Configure(c.ctx, map[string]*string{"observer.topic." + topic + ".racks": new("")}))
	check(c.source.CreateTopic(c.ctx, topic, ledByEast(remoteObserver)))
	check(c.source.AwaitISR(c.ctx, topic, east[0], east[1], remoteObserver))

	writeTo := func(role string, unmeasured time.Duration) {
		producer.configure(map[string]string{"topic": topicOf[role], "producer.acks": "1"})
		c.keepLoad(unmeasured)
		c.awaitCopy(role)
	}
	writeTo(viaFollower, warmUpDuration/2)

	roles := []string{viaObserver, viaFollower}
	for _, rtt := range roundTrips {
		check(link.Of(c.source).SetLatency(rtt / 2))
		for range followerRounds {
			for _, i := range rand.Perm(len(roles)) {
				writeTo(roles[i], time.Second+10*rtt)
				meter := c.lagMeter(roles[i])
				meter.watch(followerDuration)
				lags := meter.lags()
				for _, q := range lagQuantiles {
					c.add(quantile(q.p, lags), rtt.String(), roles[i], q.name)
				}
			}
		}
	}
}

func (d comparisonData) evaluateAgainstFollower(r *Report) {
	table := report.NewTable("round trip", "lag", "observer (ms)", "ordinary follower (ms)", "ratio")
	r.FurtherTables = append(r.FurtherTables, table)

	for _, rtt := range roundTrips {
		link := rtt.String()
		for _, q := range lagQuantiles {
			own, other := d.samples(link, viaObserver, q.name), d.samples(link, viaFollower, q.name)
			ratio := compare(own, other)
			table.Row(link, q.name, spread(1, own), spread(1, other), ratio.String())
			r.targetWithin(ratio.Low, ratio.High, lagMargin,
				"%s: the observer's %s lag is at most %v times an ordinary follower's; measured: %s",
				link, q.name, lagMargin, ratio)
		}
	}
}
