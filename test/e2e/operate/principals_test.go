package operate

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// A principal is a user, and what the commands must do for it.
type principal struct {
	name string
	acls []*kadm.ACLBuilder
	// hidden lists the topics that it may not describe.
	hidden []string
	// monitor and change are the exit codes of the commands that report, and of the dry runs.
	monitor, change int
}

func principals() []principal {
	toMonitor := []kadm.ACLOperation{kadm.OpDescribe, kadm.OpDescribeConfigs}
	cluster := func(operations ...kadm.ACLOperation) *kadm.ACLBuilder {
		return kadm.NewACLs().Clusters().Operations(slices.Concat(toMonitor, operations)...)
	}
	topics := func(name string, operations ...kadm.ACLOperation) *kadm.ACLBuilder {
		return kadm.NewACLs().Topics(name).Operations(slices.Concat(toMonitor, operations)...)
	}
	toOperate := func(name string, pattern kadm.ACLPattern) []*kadm.ACLBuilder {
		return []*kadm.ACLBuilder{
			cluster(kadm.OpAlter, kadm.OpAlterConfigs),
			topics(name, kadm.OpRead, kadm.OpAlterConfigs).ResourcePatternType(pattern),
			kadm.NewACLs().Groups("*").Operations(kadm.OpRead),
		}
	}
	return []principal{
		{name: "operator", acls: toOperate("*", kadm.ACLPatternLiteral), monitor: exit.Done, change: exit.Done},
		{name: "monitor", acls: []*kadm.ACLBuilder{cluster(), topics("*")}, monitor: exit.Done, change: exit.Refused},
		{
			name: "prefixed", acls: toOperate("ord", kadm.ACLPatternPrefixed), hidden: []string{"cards"},
			monitor: exit.Failed, change: exit.Refused,
		},
		{
			name: "denied", acls: toOperate("*", kadm.ACLPatternLiteral), hidden: []string{"cards"},
			monitor: exit.Failed, change: exit.Refused,
		},
		{name: "nobody", hidden: []string{"cards", "orders"}, monitor: exit.Failed, change: exit.Refused},
	}
}

// TestNoResultClaimsMoreThanItsPrincipalCanSee runs the commands of the default profile with a real authorizer.
func TestNoResultClaimsMoreThanItsPrincipalCanSee(t *testing.T) {
	tier.Shard(t, "principals")
	for _, mode := range []versions.Mode{versions.KRaft, versions.ZK} {
		t.Run(string(mode), func(t *testing.T) {
			o := startWithPrincipals(t, mode)
			for _, p := range principals() {
				t.Run(p.name, func(t *testing.T) { o.as(t, p.name).checkCommands(p) })
			}
		})
	}
}

func startWithPrincipals(t *testing.T, mode versions.Mode) operator {
	users := map[string]string{localkafka.Admin: "secret"}
	for _, p := range principals() {
		users[p.name] = "secret"
	}
	o := operator{framework.StartMinimal(t, localkafka.Spec{Mode: mode, Brokers: 4, Users: users})}
	admin := o.as(t, localkafka.Admin)
	admin.Command(exit.Done, "demote", "4", "--yes")
	for _, topic := range []string{"orders", "cards"} {
		o.Create(topic, []int32{1, 2, 3, 4})
		require.NoError(t, o.Produce(o.Client(), topic, "key", 100))
	}

	rules := []*kadm.ACLBuilder{kadm.NewACLs().Topics("cards").Operations(kadm.OpAll).Deny("User:denied").DenyHosts("*")}
	for _, p := range principals() {
		for _, acls := range p.acls {
			rules = append(rules, acls.Allow("User:"+p.name).AllowHosts("*"))
		}
	}
	count := 0
	for _, rule := range rules {
		count += o.createACLs(rule)
	}
	o.awaitACLs(count)
	admin.awaitVerdict(status.OK, 2)
	return o
}

const login = `security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password="secret";`

// as returns an operator with the login of another user.
func (o operator) as(t *testing.T, user string) operator {
	o.T = t
	properties := o.File(user+".properties", fmt.Sprintf(login, user))
	o.Connection = slices.Concat(o.Connection, []string{"--command-config", properties})
	return o
}

func (o operator) checkCommands(p principal) {
	run := func(code int, args ...string) {
		output := o.Command(code, args...)
		for _, topic := range p.hidden {
			require.NotContains(o, output, topic)
		}
	}

	run(p.monitor, "status", "-v")
	run(p.monitor, "status", "-o", "json")
	run(p.monitor, "status", "--can-restart", "1")
	if len(p.hidden) == 0 {
		run(exit.Done, "lag")
	} else {
		run(exit.Refused, "lag")
	}
	for _, args := range [][]string{{"policy", "on"}, {"promote", "4"}, {"drain", "4"}, {"elect"}} {
		run(p.change, append(args, "--dry-run")...)
	}
	if len(p.hidden) > 0 {
		for _, args := range [][]string{{"demote", "4"}, {"protect", "--all"}, {"reassign", "--cancel"}, {"accept-loss"}} {
			run(exit.Refused, append(args, "--yes")...)
		}
	}
	if len(p.hidden) == 1 {
		run(exit.Done, "status", "--visible-topics-only")
		run(exit.Done, "policy", "on", "--dry-run", "--visible-topics-only")
		run(exit.Refused, "drain", "4", "--yes", "--visible-topics-only")
	}
}
