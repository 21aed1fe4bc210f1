package observerctl_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/test/fakekafka"
)

// An offset gap is a range of offsets that the new leader skips after a failover, so that it does not reuse the
// offsets of lost records. The leader writes the gap as marker records.
//
// [withIncident] simulates brokers 1 to 5 in racks a to e, of which 4 and 5 are observers. Its arguments include the
// partition count and the replicas of the topic orders. c.run(code, line, texts...) runs observerctl, and requires
// that exit code and those texts in the output.

const rehearseGaps = "failover --to d --rehearse --accept quorum,fencing"

func TestOnlyATopicThatAsksGetsAGap(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		for _, topic := range []string{"clicks", "turned-off", "was-reset"} {
			c.CreateTopic(topic, 1, oneObserver)
			stored := c.advised(exit.Done, "policy --offset-gap auto --topic "+topic).Policies
			assert.EqualValues(c.t, recovery.MinEstimatedGap, stored[0].OffsetGap)
		}
		c.run(exit.Done, "policy --offset-gap off --topic turned-off")
		c.run(exit.Done, "policy reset --only offset-gap --topic was-reset")

		want := []recovery.TopicGap{
			{Topic: "clicks", Size: recovery.MinEstimatedGap, Source: recovery.GapStored},
			{Topic: "orders", Size: kafka.NoGap, Source: recovery.GapNotAsked},
			{Topic: "turned-off", Size: kafka.NoGap, Source: recovery.GapStored},
			{Topic: "was-reset", Size: kafka.NoGap, Source: recovery.GapNotAsked},
		}
		assert.Equal(c.t, want, c.advised(exit.Done, rehearseGaps, "clicks").Rehearsal.Plan.GapPlan.Topics)

		c.Kill(1, 2, 3)
		assert.Equal(c.t, want, c.advised(exit.Done, "failover --to d --fenced").GapPlan.Topics)
		assert.EqualValues(c.t, recovery.MinEstimatedGap, c.LogEnd("clicks", 0, 4))
		assert.EqualValues(c.t, 5, c.LogEnd("orders", 0, 4))
	})
}

func TestPolicyRejectsInvalidGaps(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.CreateTopic(fakekafka.OffsetsTopic, 1, oneObserver)

		c.runReadOnly(exit.Usage, "policy --offset-gap auto", "--topic")
		c.runReadOnly(exit.Usage, "policy --offset-gap 1 --topic orders")
		c.runReadOnly(exit.Usage, "policy --offset-gap auto --topic "+fakekafka.OffsetsTopic)
	})
}

// Commands warn if the topic's configuration may keep the gap's marker records forever.
func TestAGapThatWouldStayGivesAWarning(t *testing.T) {
	tests := []struct {
		name, key, value string
		warns            bool
	}{
		{name: "a week of retention", key: "retention.ms", value: "604800000"},
		{name: "compacted", key: "cleanup.policy", value: "compact", warns: true},
		{name: "compacted with retention", key: "cleanup.policy", value: "delete,compact", warns: true},
		{name: "unlimited retention", key: "retention.ms", value: "-1", warns: true},
		{name: "the maximum retention, as Debezium sets it", key: "retention.ms", value: "9223372036854775807", warns: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
				c.SetTopicConfig("orders", test.key, test.value)
				assert.False(c.t, c.advised(exit.Done, rehearseGaps).Rehearsal.Plan.GapPlan.Topics[0].KeepsMarkers)

				var printed []string
				if test.warns {
					printed = []string{"help offset-gap"}
				}
				policy := c.advised(exit.Done, "policy --offset-gap 500 --topic orders --dry-run", printed...)
				assert.Equal(c.t, test.warns, len(policy.KeepGapMarkers) > 0)

				c.Kill(1, 2, 3)
				failover := c.advised(exit.Done, "failover --to d --fenced --offset-gap orders=auto", printed...)
				assert.Equal(c.t, test.warns, failover.GapPlan.Topics[0].KeepsMarkers)
			})
		})
	}
}
