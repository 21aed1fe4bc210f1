package operate

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/contexts"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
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
	// lacksACLs is set if a grant, rather than the removal of a DENY rule, would let the commands succeed.
	lacksACLs bool
}

// withFullView returns the exit code of a command that needs only to see all topics.
func (p principal) withFullView() int {
	if len(p.hidden) > 0 {
		return exit.Refused
	}
	return exit.Done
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
			cluster(kadm.OpAlter, kadm.OpAlterConfigs, kadm.OpClusterAction),
			topics(name, kadm.OpRead, kadm.OpAlterConfigs).ResourcePatternType(pattern),
			kadm.NewACLs().Groups("*").Operations(kadm.OpRead),
			kadm.NewACLs().TransactionalIDs("*").Operations(kadm.OpWrite),
		}
	}
	return []principal{
		{name: "operator", acls: toOperate("*", kadm.ACLPatternLiteral), monitor: exit.Done, change: exit.Done},
		{
			name: "monitor", acls: []*kadm.ACLBuilder{cluster(), topics("*")},
			monitor: exit.Done, change: exit.Refused, lacksACLs: true,
		},
		{
			name: "prefixed", acls: toOperate("ord", kadm.ACLPatternPrefixed), hidden: []string{"cards"},
			monitor: exit.Failed, change: exit.Refused, lacksACLs: true,
		},
		{
			name: "denied", acls: toOperate("*", kadm.ACLPatternLiteral), hidden: []string{"cards"},
			monitor: exit.Failed, change: exit.Refused,
		},
		{name: "nobody", hidden: []string{"cards", "orders"}, monitor: exit.Failed, change: exit.Refused, lacksACLs: true},
	}
}

// TestNoResultClaimsMoreThanItsPrincipalCanSee runs each command that connects to a cluster, with a real authorizer.
func TestNoResultClaimsMoreThanItsPrincipalCanSee(t *testing.T) {
	tier.Shard(t, "principals")
	users := map[string]string{localtest.Admin: "secret"}
	for _, p := range principals() {
		users[p.name] = "secret"
	}

	for _, mode := range []versions.Mode{versions.KRaft, versions.ZK} {
		spec := localtest.Spec{Mode: mode, Brokers: 4, Users: users}
		t.Run(string(mode)+"/minimal", func(t *testing.T) {
			operator{framework.StartMinimal(t, spec)}.asEachPrincipal(func(o operator, p principal) {
				o.checkReports(p)
				o.checkWatch(p)
				o.checkChanges(p)
			})
		})
		t.Run(string(mode)+"/full", func(t *testing.T) {
			operator{framework.Start(t, spec)}.asEachPrincipal(operator.checkRecovery)
		})
	}
}

func (o operator) asEachPrincipal(check func(operator, principal)) {
	o.createTopicsAndACLs()
	for _, p := range principals() {
		o.Run(p.name, func(t *testing.T) { check(o.as(t, p.name), p) })
	}
}

func (o operator) createTopicsAndACLs() {
	admin := o.as(o.T, localtest.Admin)
	admin.Command(exit.Done, "demote", "4", "--yes")
	for _, topic := range []string{"orders", "cards"} {
		o.Create(topic, []int32{1, 2, 3, 4})
		require.NoError(o, o.Produce(o.Client(), topic, "key", 100))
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

// runAs runs a command line, which must not reveal a hidden topic.
func (o operator) runAs(p principal, code int, line string) {
	output := o.Command(code, strings.Fields(line)...)
	o.requireHidden(p, output)
	if code != exit.Done && p.lacksACLs {
		require.Contains(o, output, "kafka-acls.sh --add --allow-principal User:"+p.name+" ", "the missing grant")
	}
}

func (o operator) requireHidden(p principal, output string) {
	for _, topic := range p.hidden {
		require.NotContains(o, output, topic)
	}
}

func (o operator) checkReports(p principal) {
	for _, line := range []string{"status -v", "status -o json", "status --can-restart 1"} {
		o.runAs(p, p.monitor, line)
	}
	o.runAs(p, p.withFullView(), "lag")
	o.Setenv(contexts.ConfigVariable, filepath.Join(o.TempDir(), "config.yaml"))
	o.runAs(p, exit.Done, "context add production")
	if len(p.hidden) == 1 {
		o.runAs(p, exit.Done, "status --visible-topics-only")
	}
}

func (o operator) checkWatch(p principal) {
	address := framework.Loopback(framework.ReservePort(o))
	args := []string{"watch", "--promote", "--partition-metrics", "--state-dir", o.TempDir(), "--listen", address}
	watch := framework.StartDaemon(o, framework.Observerctl(o), slices.Concat(args, o.Connection)...)
	missing := map[string]int{"monitor": 1, "nobody": 1}[p.name]
	verdict := map[int]status.Severity{exit.Done: status.OK, exit.Failed: status.Unknown}[p.monitor]

	o.Await("the metrics of watch", func(t *assert.CollectT) {
		response, err := http.Get("http://" + address + "/metrics")
		require.NoError(t, err)
		defer response.Body.Close()
		metrics, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		o.requireHidden(p, string(metrics))
		require.Contains(t, string(metrics), fmt.Sprintf("observer_patch_verdict{verdict=%q} 1", verdict))
		require.Contains(t, string(metrics), fmt.Sprint("observer_patch_missing_permissions ", missing))
	})

	require.NoError(o, watch.Terminate())
	log, err := os.ReadFile(watch.LogPath)
	require.NoError(o, err)
	o.requireHidden(p, string(log))
}

// checkChanges leaves the roles and the policy as they were.
func (o operator) checkChanges(p principal) {
	for _, line := range []string{
		"drain 4 --dry-run", "elect --dry-run", "promote 4 --yes", "demote 4 --yes", "policy on --yes", "policy off --yes",
		"protect --all --yes", "reassign --cancel --yes",
	} {
		o.runAs(p, p.change, line)
	}
	o.runAs(p, p.withFullView(), "accept-loss --yes") // no replica has stopped
	if len(p.hidden) == 1 {
		o.runAs(p, exit.Done, "policy on --dry-run --visible-topics-only")
		o.runAs(p, exit.Done, "protect orders --dry-run --visible-topics-only")
		o.runAs(p, exit.Refused, "drain 4 --yes --visible-topics-only")
	}
}

// checkRecovery runs the commands of the full profile.
func (o operator) checkRecovery(p principal) {
	o.runAs(p, p.monitor, "status -v")
	o.runAs(p, p.change, "switchover --all --dry-run --to "+localkafka.Rack(3)+","+localkafka.Rack(4))
	o.runAs(p, p.withFullView(), "salvage report")
	o.runAs(p, p.withFullView(), "salvage forget recovery --yes") // there is no such note
	export := framework.RepositoryPath(o, "test/compat/testdata/0.1.0/export")
	o.runAs(p, exit.Refused, "salvage copy "+export+" orders --to orders --dry-run") // nobody may write

	// These report what they could not check, and fail.
	code := p.change
	if p.name == "monitor" {
		code = exit.Failed
	}
	o.runAs(p, code, "salvage --dry-run")
	o.runAs(p, code, "salvage export --export-dir "+o.TempDir())
	o.runAs(p, code, "failover --rehearse --accept quorum --accept fencing --to "+localkafka.Rack(4))
}
