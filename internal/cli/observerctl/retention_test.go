package observerctl_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/segment"
)

// onBothProfiles runs test on six brokers in the racks a to f. The topic orders has five records on brokers 1 to 3, and
// the brokers keep records for seven days.
func onBothProfiles(t *testing.T, version string, test func(c ctltest.Console)) {
	for profile, minimal := range map[string][]int32{"minimal": {1, 2, 3, 4, 5, 6}, "full": nil} {
		t.Run(profile, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				spec := fakekafka.Spec{Racks: strings.Fields("a b c d e f"), Minimal: minimal, Version: version}
				c := ctltest.Console{Cluster: fakekafka.New(spec), T: t, Input: "yes\n"}
				c.CreateTopic("orders", 1, []int32{1, 2, 3})
				c.Write("orders", 5)
				test(c)
			})
		})
	}
}

func setOnBroker(c ctltest.Console, broker int32, settings string) {
	for setting := range strings.FieldsSeq(settings) {
		key, value, _ := strings.Cut(setting, "=")
		c.SetBrokerConfig(broker, key, strings.Trim(value, "[]"))
	}
}

func restartBlockers(c ctltest.Console, code int, broker int32) []status.ID {
	c.T.Helper()
	var check status.RestartCheck
	result := c.Expect(code, []string{"status", "--can-restart", fmt.Sprint(broker), "-o", "json"})
	require.NoError(c.T, json.Unmarshal([]byte(result.Stdout), &check))
	return check.Blockers.IDs()
}

func TestProtectComparesTheRetention(t *testing.T) {
	tests := []struct {
		name string
		// These are the settings of the observer, of all brokers, and of the topic.
		observer, all, topic string
		// remedy is the advised setting, or empty if the observer is accepted.
		remedy string
	}{
		{name: "hours", observer: "log.retention.hours=24", remedy: "log.retention.ms=604800000"},
		{name: "minutes precede hours", observer: "log.retention.minutes=60", remedy: "log.retention.ms=604800000"},
		{name: "ms precede hours", observer: "log.retention.ms=604800000 log.retention.hours=1"},
		{name: "longer", observer: "log.retention.hours=720"},
		{name: "unlimited", observer: "log.retention.hours=-1"},
		{
			name: "the others are unlimited", all: "log.retention.ms=-1",
			observer: "log.retention.ms=9999999999", remedy: "log.retention.ms=-1",
		},
		{name: "a cluster default precedes the hours", all: "log.retention.ms=86400000", observer: "log.retention.hours=1"},
		{name: "size", observer: "log.retention.bytes=1000000", remedy: "log.retention.bytes=-1"},
		{name: "only the observer compacts", observer: "log.cleanup.policy=compact", remedy: "log.cleanup.policy=[delete]"},
		{
			name: "only the observer deletes", all: "log.cleanup.policy=compact",
			observer: "log.cleanup.policy=compact,delete", remedy: "log.cleanup.policy=[compact]",
		},
		{name: "the topic has its own time", observer: "log.retention.hours=1", topic: "retention.ms=86400000"},
		{name: "the topic is compacted", observer: "log.retention.hours=1", topic: "cleanup.policy=compact"},
		{
			name: "the topic overrides another setting", topic: "retention.ms=86400000",
			observer: "log.retention.bytes=1000000", remedy: "log.retention.bytes=-1",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			ctltest.WithConsole(t, "a b c d", func(c ctltest.Console) {
				const protect = "protect --all --observer 4"
				c.CreateTopic("orders", 1, []int32{1, 2, 3})
				setOnBroker(c, 4, test.observer)
				if key, value, found := strings.Cut(test.all, "="); found {
					c.SetDefault(key, value)
				}
				if key, value, found := strings.Cut(test.topic, "="); found {
					c.SetTopicConfig("orders", key, value)
				}

				if test.remedy != "" {
					suggested := c.Advised(exit.Refused, protect, test.observer).Error.Suggested
					require.Equal(c.T, test.remedy, suggested[0].Targets.Setting)
					setOnBroker(c, 4, test.remedy)
				}
				c.Run(exit.Done, protect)
				c.Status(exit.Done)
			})
		})
	}
}

func TestNoCommandAddsAReplicaWithAShorterRetention(t *testing.T) {
	const short = "log.retention.hours=24"
	onBothProfiles(t, "", func(c ctltest.Console) {
		c.Run(exit.Done, "protect --all --observer 4")
		setOnBroker(c, 5, short)
		move := c.File(`{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2,5,4]}]}`)
		for _, line := range []string{"drain 4 --to 5", "drain 3 --to 5", "reassign " + move} {
			c.RunReadOnly(exit.Refused, line, short)
		}

		setOnBroker(c, 4, short)
		c.RunReadOnly(exit.Refused, "protect --all", short)
		c.CreateTopic("new", 1, []int32{1, 2, 3})
		scanOnce(c, c.T.TempDir())
		c.RequireReplicas("new", 1, 2, 3)

		c.RunReadOnly(exit.Done, "policy on --dry-run", short)
		c.Run(exit.Done, "promote 4", short)
		c.Run(exit.Done, "demote 4") // as an observer, it is less likely to lead
	})
}

func TestAnUnreadableRetentionIsNotAccepted(t *testing.T) {
	onBothProfiles(t, "", func(c ctltest.Console) {
		c.Run(exit.Done, "demote 4")
		c.Intercept(func(_ int, broker int32, req kmsg.Request) error {
			if _, describes := req.(*kmsg.DescribeConfigsRequest); describes && broker == 4 {
				return syscall.ECONNRESET
			}
			return nil
		})
		c.Run(exit.Refused, "protect --all --dry-run")

		c.Intercept(nil)
		c.Run(exit.Done, "protect --all")
		c.Deny(fakekafka.Denial{Resource: kmsg.ACLResourceTypeCluster, Operation: kmsg.ACLOperationDescribeConfigs})
		assert.NotEmpty(c.T, c.Status(exit.Failed).Findings.With(status.Unknown))
		restartBlockers(c, exit.Failed, 1)
	})
}

func TestAReplicaThatKeepsLessIsDegradedInAnyRole(t *testing.T) {
	faults := []struct {
		name             string
		cause, repair    func(c ctltest.Console, broker int32)
		finding, blocker status.ID
	}{
		{
			name:    "setting",
			cause:   func(c ctltest.Console, broker int32) { setOnBroker(c, broker, "log.retention.hours=24") },
			repair:  func(c ctltest.Console, broker int32) { setOnBroker(c, broker, "log.retention.ms=604800000") },
			finding: "retention-shorter", blocker: "restart-shortens-retention",
		},
		{
			name:    "late start",
			cause:   func(c ctltest.Console, broker int32) { c.ExpireOn("orders", 3, broker) },
			repair:  func(c ctltest.Console, _ int32) { c.DeleteRecords("orders", 3) },
			finding: "replica-starts-late", blocker: "restart-loses-records",
		},
	}
	roles := []struct {
		name, line string
		broker     int32
		mayLead    bool
	}{
		{name: "observer", line: "policy off", broker: 4},
		{name: "observer in the ISR", line: "policy always", broker: 4},
		{name: "promoted observer", line: "promote 4", broker: 4, mayLead: true},
		{name: "full replica", line: "policy off", broker: 2, mayLead: true},
	}
	for _, fault := range faults {
		for _, role := range roles {
			t.Run(fault.name+"/"+role.name, func(t *testing.T) {
				onBothProfiles(t, "", func(c ctltest.Console) {
					c.Run(exit.Done, "protect --all --observer 4,5 --count 2")
					c.Run(exit.Done, role.line)
					before := c.Try(c.T.Context(), "status").Code
					fault.cause(c, role.broker)

					report := c.Status(exit.Failed)
					assert.Equal(c.T, status.Degraded, report.Verdict)
					assert.Contains(c.T, report.Findings.With(status.Degraded).IDs(), fault.finding)
					restartBlockers(c, exit.Done, role.broker)
					if role.mayLead {
						assert.Equal(c.T, []status.ID{fault.blocker}, restartBlockers(c, exit.Failed, 1))
					} else {
						restartBlockers(c, exit.Done, 1)
					}

					fault.repair(c, role.broker)
					assert.NotContains(c.T, c.Status(before).Findings.IDs(), fault.finding)
					restartBlockers(c, exit.Done, 1)
				})
			})
		}
	}
}

func TestALeaderThatHasLostItsFirstSegments(t *testing.T) {
	onBothProfiles(t, "", func(c ctltest.Console) {
		c.Run(exit.Done, "protect --all --observer 4")
		c.LoseStart("orders", 3, c.Partition("orders", 0).Leader)
		c.Run(exit.Failed, "status", "orders-0 (offsets 0 to 2)")
		assert.Contains(c.T, c.Status(exit.Failed).Findings.IDs(), status.ID("leader-starts-late"))

		c.DeleteRecords("orders", 3)
		c.Status(exit.Done)
	})
}

func TestAnOldCopyThatTheLeaderMayLack(t *testing.T) {
	const directory = "/data/orders-0/observer-old-copy-0-5-0-1"
	onBothProfiles(t, "", func(c ctltest.Console) {
		c.Run(exit.Done, "protect --all --observer 4")
		for _, broker := range []int32{4, 5} { // 5 is no longer a replica
			c.SetOldCopy("old-copy", "orders", broker, directory)
			c.Run(exit.Failed, "status", directory)
			assert.Contains(c.T, c.Status(exit.Failed).Findings.IDs(), status.ID("old-copy-kept"))

			c.SetOldCopy("old-copy", "orders", broker, "")
			c.Status(exit.Done)
		}

		c.SetOldCopy("old-keys", "orders", 4, directory)
		c.Run(exit.Done, "status", directory)
		assert.Contains(c.T, c.Status(exit.Done).Findings.IDs(), status.ID("old-keys-kept"))
	})
}

func TestABrokerThatAloneAllowsUncleanElections(t *testing.T) {
	onBothProfiles(t, "", func(c ctltest.Console) {
		c.Run(exit.Done, "protect --all --observer 4")
		c.SetBrokerConfig(4, "unclean.leader.election.enable", "true")
		assert.Contains(c.T, c.Status(exit.Failed).Findings.IDs(), status.ID("guard-off"))

		c.SetTopicConfig("orders", "unclean.leader.election.enable", "false")
		c.Status(exit.Done)
	})
}

func TestABrokerThatWouldRejectOtherWrites(t *testing.T) {
	for _, rule := range []struct{ key, usual, odd, topicKey string }{
		{"message.max.bytes", "10000000", "1000000", "max.message.bytes"},
		{"log.message.timestamp.type", "CreateTime", "LogAppendTime", "message.timestamp.type"},
	} {
		onBothProfiles(t, "", func(c ctltest.Console) {
			c.Run(exit.Done, "protect --all --observer 4")
			c.SetDefault(rule.key, rule.usual)
			c.Status(exit.Done)

			c.SetBrokerConfig(4, rule.key, rule.odd)
			finding := c.Status(exit.Failed).Findings[0]
			assert.Equal(c.T, status.ID("write-rules-differ"), finding.ID)
			assert.Equal(c.T, []int32{4}, finding.Nodes)

			c.SetTopicConfig("orders", rule.topicKey, rule.usual)
			c.Status(exit.Done)
		})
	}
}

func TestTheLeadersRetentionDecidesWhetherAReplicaStartsLate(t *testing.T) {
	withOneObserver(t, func(c ctltest.Console) {
		c.SetBootstrap(4) // describes the topic with its own retention
		setOnBroker(c, 4, "log.retention.hours=24")
		time.Sleep(48 * time.Hour)
		c.ExpireOn("orders", 3, 4)

		report := c.Status(exit.Failed)
		assert.Subset(c.T, report.Findings.IDs(), []status.ID{"retention-shorter", "replica-starts-late"})
		assert.Equal(c.T, []advice.Kind{advice.SetRetention}, advisedKinds(report.Advice))
	})
}

func TestOrdinaryDeletionsAreHealthy(t *testing.T) {
	tests := map[string]func(c ctltest.Console){
		"followers expire a segment before the leader": func(c ctltest.Console) {
			time.Sleep(8 * 24 * time.Hour)
			c.Write("orders", 5)
			c.ExpireOn("orders", 5, 2, 4)
		},
		"a follower has compacted a segment, so that the rest has expired": func(c ctltest.Console) {
			c.SetTopicConfig("orders", "cleanup.policy", "compact,delete")
			time.Sleep(8 * 24 * time.Hour)
			for range 2 {
				require.NoError(c.T, c.Produce("orders", 0, segment.Record{Key: "k", Value: "v"}))
			}
			c.ExpireOn("orders", 6, 2)
		},
		"a follower reaches the size limit first": func(c ctltest.Console) {
			c.SetDefault("log.retention.bytes", "1")
			c.ExpireOn("orders", 3, 2, 4)
		},
		"records are deleted while status reads the logs": func(c ctltest.Console) {
			c.Intercept(func(_ int, broker int32, req kmsg.Request) error {
				if _, lists := req.(*kmsg.ListOffsetsRequest); lists && broker == 2 {
					c.DeleteRecords("orders", 3)
				}
				return nil
			})
		},
	}
	for name, remove := range tests {
		t.Run(name, func(t *testing.T) {
			withOneObserver(t, func(c ctltest.Console) {
				remove(c)
				c.Status(exit.Done)
				restartBlockers(c, exit.Done, 1)
			})
		})
	}
}

func TestAnUnreadableStartOfAnInSyncReplicaIsUnknown(t *testing.T) {
	withOneObserver(t, func(c ctltest.Console) {
		c.Intercept(func(_ int, broker int32, req kmsg.Request) error {
			if _, lists := req.(*kmsg.ListOffsetsRequest); lists && broker == 2 {
				return syscall.ECONNRESET
			}
			return nil
		})
		assert.Equal(c.T, status.Unknown, c.Status(exit.Failed).Verdict)
		restartBlockers(c, exit.Failed, 1)
	})
}

func TestProtectPutsObserversLast(t *testing.T) {
	ctltest.WithConsole(t, "a b c d", func(c ctltest.Console) {
		c.CreateAssigned("orders", []int32{1, 4, 2, 3}, []int32{4, 3, 2, 1})
		c.Run(exit.Done, "protect --all --observer 4 --replicas 3")
		assert.Equal(c.T, []int32{1, 2, 3, 4}, c.Partition("orders", 0).Replicas)
		assert.Equal(c.T, []int32{3, 2, 1, 4}, c.Partition("orders", 1).Replicas)
	})
}
