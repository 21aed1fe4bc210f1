package observerctl_test

import (
	"os"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/segment"
)

const savedFile = "0.1.0.none.orders-0.saved.log"

func init() {
	toRecover := slices.Concat(toMove, toSeeAll, kafka.OnCluster(kafka.OpClusterAction),
		kafka.ToReadGroups(kafka.Wildcard))
	loseSite := func(c *ctltest.Incident) { c.Kill(1, 2, 3) }
	notChanging = append(notChanging, "quorum", "salvage export", "salvage show", "salvage report")
	fullContracts = []contract{
		{
			line:  "switchover --to d,e --all",
			setup: func(c *ctltest.Incident) { c.Run(exit.Done, "protect --all --count 2") },
			needs: slices.Concat(toAlter, toSeeAll),
		},
		{
			line: "switchover --failback",
			setup: func(c *ctltest.Incident) {
				loseSite(c)
				c.Run(exit.Done, "failover --to d --fenced")
				c.Start(1, 2, 3)
				c.Run(exit.Done, "salvage")
			},
			needs: slices.Concat(toAlter, toSeeAll),
		},
		{line: "failover --to d --fenced", setup: loseSite, needs: toRecover},
		{line: "elect --fenced", setup: loseSite, needs: toRecover},
		{
			line: "salvage copy x orders --to orders",
			setup: func(c *ctltest.Incident) {
				c.Diverge()
				c.Run(exit.Done, "salvage --export-dir x")
			},
			needs:      kafka.OnTopics([]string{"orders"}, kafka.OpWrite),
			duplicates: true,
		},
		{line: "salvage", setup: (*ctltest.Incident).Diverge, needs: toRecover},
		{
			line:  "salvage forget recovery",
			setup: func(c *ctltest.Incident) { c.SetDefault("observer.note.recovery.0", "damaged") },
			needs: toConfigure,
		},
		{line: "salvage delete --log-dir . --force", setup: writeSavedFile, removes: savedFile},
		{line: "quorum recover --config controller.properties --fenced", setup: loseQuorum, removes: "metadata.log"},
	}
}

func writeSavedFile(c *ctltest.Incident) {
	require.NoError(c.T, os.WriteFile("meta.properties", []byte("node.id=1\ncluster.id=simulated\n"), 0o600))
	require.NoError(c.T, os.WriteFile(savedFile, segment.Encode(time.Now(), segment.Record{Value: "saved"}), 0o600))
}

func loseQuorum(c *ctltest.Incident) {
	c.Kill(1, 2, 3, 4, 5)

	config, log := ctltest.StoppedController(c.T, "simulated")
	require.NoError(c.T, os.Rename(config, "controller.properties"))
	require.NoError(c.T, os.Symlink(log, "metadata.log"))
}
