// Package operate tests the commands of observerctl on real clusters. Timing is checked in test/robustness instead.
package operate

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
)

// operator runs commands with no more than the documented ACLs, on a cluster of four racks.
type operator struct{ framework.Fixture }

func newOperator(t *testing.T, mode versions.Mode) operator {
	// Use KRaft's default session timeout of 9 s in both modes. Shorter sessions expire on a busy machine, which causes
	// unplanned leader changes.
	spec := localtest.Spec{Mode: mode, Brokers: 4, Users: map[string]string{localtest.Admin: "secret", "ops": "secret"}}
	if mode == versions.ZK {
		spec.First = 4 // the controller must survive the loss of brokers 1 and 2
		spec.Properties = map[string]string{"zookeeper.session.timeout.ms": "9000"}
	}
	o := operator{framework.Start(t, spec)}
	o = o.as(t, "ops")
	o.grantACLs()
	t.Chdir(t.TempDir()) // salvage exports below the working directory
	return o
}

func (o operator) grantACLs() {
	for _, acls := range []*kadm.ACLBuilder{
		kadm.NewACLs().Clusters().Operations(kadm.OpDescribe, kadm.OpDescribeConfigs, kadm.OpAlter, kadm.OpAlterConfigs,
			kadm.OpClusterAction),
		kadm.NewACLs().Groups("*").Operations(kadm.OpRead),
		kadm.NewACLs().Topics("*").Operations(kadm.OpDescribe, kadm.OpDescribeConfigs, kadm.OpRead, kadm.OpWrite,
			kadm.OpAlterConfigs),
	} {
		o.createACLs(acls.Allow("User:ops").AllowHosts("*"))
	}
	o.awaitACLs(grantedACLs)
}

// grantedACLs is the number of ACLs that grantACLs creates.
const grantedACLs = 11

// createACLs returns how many ACLs it has created. Their patterns are literal by default.
func (o operator) createACLs(acls *kadm.ACLBuilder) int {
	o.Helper()
	if acls.ValidateCreate() != nil {
		acls.ResourcePatternType(kadm.ACLPatternLiteral)
	}
	results, err := o.Admin.CreateACLs(o.Context(), acls)
	require.NoError(o, err)
	for _, r := range results {
		require.NoError(o, r.Err)
	}
	return len(results)
}

// awaitACLs waits until the authorizer of every broker has this many ACLs.
func (o operator) awaitACLs(want int) {
	o.Helper()
	require.NoError(o, o.Cluster.AwaitEachBroker(o.Context(), "the ACLs apply", func(ctx context.Context, id int32) error {
		req := kmsg.NewPtrDescribeACLsRequest()
		req.ResourceType = kmsg.ACLResourceTypeAny
		req.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
		req.Operation = kmsg.ACLOperationAny
		req.PermissionType = kmsg.ACLPermissionTypeAny
		resp, err := o.Cluster.RequestBroker(ctx, id, req)
		if err != nil {
			return err
		}
		got := 0
		for _, r := range resp.(*kmsg.DescribeACLsResponse).Resources {
			got += len(r.ACLs)
		}
		if got != want {
			return fmt.Errorf("%d of %d ACLs", got, want)
		}
		return nil
	}))
}

// awaitStatus waits until the assertions of check hold for the report of status, and returns that report.
func (o operator) awaitStatus(what string, check func(*assert.CollectT, status.Report)) (report status.Report) {
	o.Helper()
	o.Await("status reports "+what, func(t *assert.CollectT) {
		report = status.Report{}
		o.CommandJSON(t, &report, "status")
		check(t, report)
	})
	return report
}

// awaitVerdict waits until status reports the verdict and the given number of partitions with a caught-up observer.
func (o operator) awaitVerdict(verdict status.Severity, protected int) status.Report {
	o.Helper()
	return o.awaitStatus(string(verdict), func(t *assert.CollectT, r status.Report) {
		require.Equal(t, verdict, r.Verdict)
		require.Equal(t, protected, r.Protection.Protected)
	})
}

// awaitOutage waits until the given brokers are offline, and the advice includes a step of this kind.
func (o operator) awaitOutage(remedy advice.Kind, offline ...int32) status.Report {
	o.Helper()
	return o.awaitStatus("an outage", func(t *assert.CollectT, r status.Report) {
		require.Equal(t, status.Failing, r.Verdict)
		for _, b := range r.Brokers {
			require.Equal(t, slices.Contains(offline, b.ID), !b.Alive, "broker %d is offline", b.ID)
		}
		steps := lo.FlatMap(r.Advice, func(p advice.Procedure, _ int) []advice.Step { return p.Steps })
		require.True(t, slices.ContainsFunc(steps, func(s advice.Step) bool { return s.Kind == remedy }), "%+v", steps)
	})
}

// awaitDiverged waits until observer 4 has fetched from the new leader of both partitions, and has stopped.
func (o operator) awaitDiverged() {
	o.Helper()
	o.awaitStatus("a diverged observer", func(t *assert.CollectT, r status.Report) {
		require.Equal(t, 2, broker(r, 4).Diverged)
	})
}

func broker(r status.Report, id int32) status.Broker {
	found, _ := lo.Find(r.Brokers, func(b status.Broker) bool { return b.ID == id })
	return found
}

// logEnds returns the log end offset of each replica that 'lag' lists for a topic or partition.
func (o operator) logEnds(selector string) []int64 {
	o.Helper()
	var lags []status.ReplicaLag
	o.CommandJSON(o, &lags, "lag", selector)
	return lo.Map(lags, func(lag status.ReplicaLag, _ int) int64 { return lag.LogEnd.Value })
}

// lagOf returns what 'lag' reports for one replica of orders-0.
func (o operator) lagOf(match func(status.ReplicaLag) bool) status.ReplicaLag {
	o.Helper()
	var lags []status.ReplicaLag
	o.CommandJSON(o, &lags, "lag", "orders:0")
	lag, found := lo.Find(lags, match)
	require.True(o, found, "%+v", lags)
	return lag
}

func isLeader(lag status.ReplicaLag) bool   { return lag.Role == "leader" }
func isObserver(lag status.ReplicaLag) bool { return lag.Role == "observer" }

// lose kills brokers and waits until their sessions have expired.
func (o operator) lose(ids ...int32) {
	o.Helper()
	o.Kill(ids...)
	o.Converge()
}

// produce writes n records of 100 kB to each partition of orders, with acks=all.
func (o operator) produce(n int) {
	o.Helper()
	o.Converge()
	client := o.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	var records []*kgo.Record
	for i := range 2 * n {
		records = append(records, &kgo.Record{Topic: "orders", Partition: int32(i % 2), Value: make([]byte, 100_000)})
	}
	require.NoError(o, client.ProduceSync(o.Context(), records...).FirstErr())
}
