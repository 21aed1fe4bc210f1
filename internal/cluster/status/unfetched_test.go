package status_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

// When leader 1 is cut off, each follower may or may not have received the last records of each partition.
func TestEveryCutOfALeaderPointsToIt(t *testing.T) {
	// The bits of behind select the followers that lack two records.
	partition := func(index, behind int) string {
		ends := "1:9"
		var stalled []string
		for bit, id := range []string{"2", "3", "4"} {
			isBehind := behind >> bit & 1
			ends += fmt.Sprintf(",%s:%d", id, 9-2*isBehind)
			if isBehind == 1 {
				stalled = append(stalled, id)
			}
		}
		return fmt.Sprintf("orders-%d replicas=1,2,3,4 isr=1,2,3 uncommitted=true ends=%s stalled=%s\n",
			index, ends, strings.Join(stalled, ","))
	}

	for cut := range 8 * 8 {
		first, second := cut/8, cut%8
		text := brokers + "controllers 101 102 103\n" + partition(0, first) + partition(1, second)
		s := kafkatest.Snapshot(t, text)
		report := status.NewReport(s, status.Options{})
		if !assert.Equal(t, 2, report.Hanging, text) {
			continue
		}

		steps := report.Advice[0].Steps
		assert.Equal(t, []int32{1}, steps[0].Targets.Brokers, text)
		blamesFollower := lo.CountBy(steps, func(s advice.Step) bool { return lo.Some(s.Targets.Brokers, []int32{2, 3, 4}) })
		if blamesFollower > 0 {
			assert.Contains(t, []int{1, 2}, first|second, "only the sole stalled member of the ISR is a suspect:\n%s", text)
			assert.Contains(t, report.Findings.IDs(), status.ID("leader-suspected"), text)
		}

		check, err := status.CanRestart(s, []int32{4}, status.Options{})
		assert.NoError(t, err)
		assert.False(t, check.Safe, text)
	}
}
