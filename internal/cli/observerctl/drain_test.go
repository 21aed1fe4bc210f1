package observerctl_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

// withSuccessors runs test on brokers 1 to 3 and observer 4, with the empty brokers 5 to 8 in the same four racks.
func withSuccessors(t *testing.T, test func(c ctltest.Console)) {
	ctltest.WithConsole(t, "a b c d a b c d", func(c ctltest.Console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateAssigned("orders", []int32{1, 2, 3, 4}, []int32{2, 3, 4})
		c.CreateTopic("scratch", 1, []int32{3, 1})
		c.Write("orders", 5)
		test(c)
	})
}

func requireAssignments(c ctltest.Console, topic string, want ...[]int32) {
	c.T.Helper()
	for p, replicas := range want {
		require.ElementsMatch(c.T, replicas, c.Partition(topic, int32(p)).Replicas, "%s-%d", topic, p)
	}
}

// A drain moves all replicas off a broker. Each partition must keep its numbers of full replicas and observers, even
// if the command is killed and run again. The fields orders and scratch are the expected assignments.
func TestDrainKeepsEachShape(t *testing.T) {
	tests := []struct {
		name            string
		line            string
		orders, scratch [][]int32
	}{
		{
			name:    "full replicas move to a broker in the same rack",
			line:    "drain 3",
			orders:  [][]int32{{1, 2, 7, 4}, {2, 7, 4}},
			scratch: [][]int32{{7, 1}},
		},
		{
			name:    "observer replicas move to the given broker",
			line:    "drain 4 --to 8",
			orders:  [][]int32{{1, 2, 3, 8}, {2, 3, 8}},
			scratch: [][]int32{{3, 1}},
		},
		{
			name:    "four brokers are drained together",
			line:    "drain 1 2 3 4 --to 5,6,7,8",
			orders:  [][]int32{{5, 6, 7, 8}, {6, 7, 8}},
			scratch: [][]int32{{7, 5}},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			for n, crashed := int32(1), true; crashed; n++ {
				withSuccessors(t, func(c ctltest.Console) {
					c.RunReadOnly(exit.Done, test.line+" --dry-run")
					c.AfterChange(func() {
						for p := range int32(2) {
							hasAll := func(b int32) bool { return (b == 4 || b == 8) && len(c.Records("orders", p, b)) == 5 }
							assert.True(t, slices.ContainsFunc(c.Partition("orders", p).Replicas, hasAll), "an observer has all records")
						}
					})
					crashed = c.Crash(test.line, n)
					c.Run(exit.Done, test.line, "no replica is left")
					requireAssignments(c, "orders", test.orders...)
					requireAssignments(c, "scratch", test.scratch...)
					assert.Empty(t, c.TopicConfigs("orders"))
					c.RunReadOnly(exit.Done, test.line)
				})
			}
		})
	}
}

func TestDrainResumesWhileTheSuccessorCatchesUp(t *testing.T) {
	withSuccessors(t, func(c ctltest.Console) {
		c.Pause(8)
		c.Run(exit.Failed, "drain 4 --to 8")
		requireAssignments(c, "orders", []int32{1, 2, 3, 4, 8})
		c.Resume(8)
		c.Follow(c.Advised(exit.Failed, "status"), advice.Repair)
		requireAssignments(c, "orders", []int32{1, 2, 3, 8}, []int32{2, 3, 8})
	})
}

func TestDrainRefuses(t *testing.T) {
	tests := []struct {
		name    string
		prepare func(c ctltest.Console)
		line    string
		want    string
	}{
		{
			name: "the other observer is offline",
			prepare: func(c ctltest.Console) {
				c.SetDefault("observer.broker.ids", "4,8")
				c.Stop(8)
			},
			line: "drain 4",
			want: "needs 1 more online observer",
		},
		{name: "too few racks", line: "drain 3 --to 5", want: "too few racks"},
		{name: "an observer in the rack of a full replica", line: "drain 4 --to 5", want: "too few racks"},
		{
			name: "the destination already has a replica of the partition",
			line: "drain 3 --to 2",
			want: "needs 1 more online broker",
		},
		{
			name:    "no broker can take the full replicas of the destination for an observer",
			prepare: func(c ctltest.Console) { c.Stop(5, 6, 7, 8) },
			line:    "drain 4 --to 1",
			want:    "cannot replace an observer",
		},
		{
			name: "nothing moves off the destination if the drain would be refused afterwards",
			line: "drain 4 --to 1",
			want: "too few racks",
		},
		{name: "the destination for full replicas is an observer", line: "drain 3 --to 4", want: "--to lists only observers"},
		{name: "an unknown broker", line: "drain 9", want: "there is no broker 9"},
		{
			name:    "an offline successor",
			prepare: func(c ctltest.Console) { c.Stop(7) },
			line:    "drain 3 --to 7",
			want:    "not running",
		},
		{
			name:    "too little disk",
			prepare: func(c ctltest.Console) { c.SetFreeSpace(8, 500) },
			line:    "drain 4 --to 8",
			want:    "too little disk: broker 8",
		},
		{
			name:    "a cordoned successor",
			prepare: func(c ctltest.Console) { c.SetBrokerConfig(7, "cordoned.log.dirs", "*") },
			line:    "drain 3 --to 7",
			want:    "cordoned broker 7",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSuccessors(t, func(c ctltest.Console) {
				if test.prepare != nil {
					test.prepare(c)
				}
				c.RunReadOnly(exit.Refused, test.line+" --yes", test.want)
			})
		})
	}
}

// Two log directories may be on one disk, so drain asks the operator before it adds up their free space.
func TestDrainDoesNotCountOnSeparateDisks(t *testing.T) {
	const question = "only if the log directories are on separate disks"
	tests := []struct {
		name string
		// free is what each of two directories reports, in percent of the two logs that the broker receives.
		free   int64
		answer string
		code   int
		want   string
	}{
		{name: "room on a shared disk", answer: "yes\n", free: 120, code: exit.Done, want: "no replica is left"},
		{name: "room only on separate disks", free: 75, code: exit.Refused, want: question},
		{
			name:   "the operator confirms that the disks are separate",
			free:   75,
			answer: "yes\n",
			code:   exit.Done,
			want:   question,
		},
		{name: "no room either way", free: 52, answer: "yes\n", code: exit.Refused, want: "too little disk"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				spec := fakekafka.Spec{Racks: strings.Fields("a b c d d"), LogDirs: 2}
				c := ctltest.Console{Cluster: fakekafka.New(spec), T: t, Input: test.answer}
				c.SetDefault("observer.broker.ids", "4,5")
				c.CreateTopic("orders", 2, ctltest.OneObserver)
				c.Write("orders", 20)
				client := kafka.NewClient(c.Cluster)
				s, err := client.Snapshot(t.Context())
				require.NoError(t, err)
				size := lo.Sum(lo.Values(client.Disks(t.Context(), s)[4].Logs))
				c.SetFreeSpace(5, size*test.free/100)
				c.Run(test.code, "drain 4", test.want)
				assert.Equal(t, test.code == exit.Done, slices.Contains(c.Partition("orders", 0).Replicas, 5))
			})
		})
	}
}

// A drain first marks the broker as drained in the layout that is stored in the cluster. Another client, such as watch
// --protect, may have read the layout earlier, and send its change afterwards. The drain must correct that change.
func TestDrainCorrectsAClientThatMissedItsMark(t *testing.T) {
	const layoutKey = kafka.NotePrefix + "layout.0"
	tests := []struct {
		name    string
		late    func(c ctltest.Console)
		scratch []int32
	}{
		{
			name:    "the other client adds a replica on the drained broker",
			late:    func(c ctltest.Console) { assert.NoError(c.T, c.Reassign("scratch", 0, 3, 1, 8)) },
			scratch: []int32{3, 1, 4},
		},
		{
			name:    "the other client stores a layout that omits the drained broker",
			late:    func(c ctltest.Console) { c.SetDefault(layoutKey, `v1:{"default":"3+1"}`) },
			scratch: []int32{3, 1},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSuccessors(t, func(c ctltest.Console) {
				c.SetDefault("observer.broker.ids", "4,8")
				var once sync.Once
				c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
					// A drain without moves reads the throttle rates only after all brokers know that the broker is drained.
					r, ok := req.(*kmsg.DescribeConfigsRequest)
					if ok && len(r.Resources) > 0 && slices.Contains(r.Resources[0].ConfigNames, kafka.FollowerRateKey) {
						once.Do(func() { test.late(c) })
					}
					return nil
				})
				c.Run(exit.Done, "drain 8", "no replica is left")
				requireAssignments(c, "scratch", test.scratch)
				assert.Contains(t, c.Defaults()[layoutKey], `"drained":[8]`)
			})
		})
	}
}

func TestDrainALostBroker(t *testing.T) {
	ctltest.OnEachCluster(t, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Kill(4)
		c.Run(exit.Done, "drain 4", "discards any records that only offline replicas have")
		requireAssignments(c.Console, "orders", []int32{1, 2, 3, 5}, []int32{1, 2, 3, 5})
		assert.Len(t, c.Records("orders", 0, 5), 5)
	})
}

func TestDrainDoesNotGuessRoles(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Version: "3.9"}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetDefault("observer.broker.ids", "")
		c.SetDefault("observer.racks", "d")
		c.Kill(4)
		c.RunReadOnly(exit.Refused, "drain 4 --to 5", "the role of offline broker 4 is unknown")
	})
}

func TestADrainedBrokerStaysEmpty(t *testing.T) {
	withSuccessors(t, func(c ctltest.Console) {
		c.Run(exit.Done, "drain 3 --to 7")
		c.Run(exit.Done, "protect --all")
		c.CreateTopic("later", 1, []int32{1, 2, 3, 4})
		assert.Equal(t, []int32{3}, drift(c, exit.Done).Undrained)
		c.Follow(c.Advised(exit.Done, "status"), advice.Repair)
		c.RequireReplicas("later", 1, 2, 7, 4)

		c.Stop(3)
		assert.Equal(t, advice.Unregister, c.Steps(c.Advised(exit.Failed, "status"), advice.Repair)[0].Kind)
		c.Start(3)
		c.Run(exit.Done, "drain 3 --cancel")
		c.Run(exit.Done, "drain 7")
		c.RequireReplicas("later", 1, 2, 3, 4)
	})
}
