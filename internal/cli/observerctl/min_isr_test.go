package observerctl_test

import (
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

func TestStatusNoticesThatAnUpgradeLowersMinISR(t *testing.T) {
	const command = "kafka-configs.sh --alter --entity-type brokers --entity-default --add-config min.insync.replicas=2 " +
		"--bootstrap-server "
	spec := fakekafka.Spec{Racks: strings.Fields("a b c d"), Unfinalized: true}
	withOrders(t, spec, lists{"racks": "d"}, func(c console) {
		c.run(exit.Done, "status", command)
		c.SetDefault("min.insync.replicas", "1")
		c.run(exit.Failed, "status", "DEGRADED", command)
		c.SetDefault("min.insync.replicas", "2")
		require.Empty(c.t, c.advised(exit.Done, "status").Advice)
	})
}

// The failover elects no leader, so no acknowledged record can be missing, even if the last leader had more records.
func TestFailoverToAPromotedObserver(t *testing.T) {
	for _, elr := range []bool{false, true} {
		spec := fakekafka.Spec{Racks: strings.Fields("a b c d"), ELR: elr}
		withOrders(t, spec, lists{"racks": "d", "promotion": "under-min-isr"}, func(c console) {
			c.Mount(3, c.t.TempDir())
			c.Kill(1, 2)
			require.NotEmpty(c.t, c.Write("orders", 1))
			c.Kill(3)
			c.AppendUncommitted("orders", 0, 3, segment.Record{Value: "unacknowledged"})

			step, found := lo.Find(c.statusSteps(), func(s advice.Step) bool { return s.Kind == advice.Failover })
			require.True(c.t, found)
			c.expect(exit.Done, step.Args(advice.Connection{}))
			require.NotEmpty(c.t, c.Write("orders", 1))
			c.run(exit.Failed, "status", "durability is lowered")

			c.Start(1, 2, 3)
			c.run(exit.Failed, "status", "durability is lowered", "never committed")
			c.followUntilDone()
		})
	}
}
