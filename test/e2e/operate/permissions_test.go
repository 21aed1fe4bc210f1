package operate

import (
	"slices"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
)

// lackPermissions denies some ACLs on a real authorizer, and checks that observerctl reports exactly those permissions
// as missing. No group has a coordinator yet, which is also the case after the loss of a site.
func (o operator) lackPermissions() {
	properties := o.Connection[len(o.Connection)-1]
	settings := kafka.Settings{Bootstrap: []string{o.Cluster.Node(4).Addr()}, CommandConfig: properties}
	client, err := kafka.Connect(settings, func(string) {})
	require.NoError(o, err)
	defer client.Close()
	_, err = client.Overview(o.Context())
	require.NoError(o, err)

	missing := func(needs []kafka.Permission) []kafka.Permission {
		found, err := client.MissingPermissions(o.Context(), needs)
		require.NoError(o, err)
		return found
	}

	restore := o.deny(
		kadm.NewACLs().Clusters().Operations(kadm.OpAlter),
		kadm.NewACLs().Topics("orders").Operations(kadm.OpAlterConfigs),
		kadm.NewACLs().Groups("billing").Operations(kadm.OpRead),
	)
	denied := slices.Concat(
		kafka.OnCluster(kafka.OpAlter),
		kafka.OnTopics([]string{"orders"}, kafka.OpAlterConfigs),
	)
	for _, flag := range []string{"--dry-run", "--yes"} {
		var outcome observerctl.Outcome
		o.CommandJSON(o, &outcome, "protect", "--all", "--count", "2", flag)
		require.ElementsMatch(o, denied, outcome.MissingPermissions, "%+v", outcome.Error)
		require.Equal(o, errkind.Refused, outcome.Error.Kind)
		require.False(o, outcome.Confirmed)
	}
	require.Equal(o, kafka.ToReadGroups("billing"), missing(kafka.ToReadGroups(kafka.Wildcard, "billing", "shipping")))
	restore()

	wildcards := append(kafka.OnTopics([]string{kafka.Wildcard}, kafka.OpDescribe), kafka.ToReadGroups(kafka.Wildcard)...)
	require.Empty(o, missing(wildcards))
	restore = o.deny(
		kadm.NewACLs().Topics("*").Operations(kadm.OpDescribe),
		kadm.NewACLs().Groups("*").Operations(kadm.OpRead),
	)
	require.Equal(o, wildcards, missing(wildcards))
	restore()
}

// deny adds one DENY rule for each builder, and returns a function that removes the rules.
func (o operator) deny(rules ...*kadm.ACLBuilder) (restore func()) {
	for _, rule := range rules {
		o.createACLs(rule.Deny("User:ops").DenyHosts("*"))
	}
	o.awaitACLs(grantedACLs + len(rules))

	return func() {
		for _, rule := range rules {
			_, err := o.Admin.DeleteACLs(o.Context(), rule)
			require.NoError(o, err)
		}
		o.awaitACLs(grantedACLs)
	}
}
