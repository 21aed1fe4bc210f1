// Package operate tests the commands for operators on real clusters. It makes no timing assertions; the scenarios of
// test/robustness do.
package operate

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/framework"
)

// operator runs commands with no more than the documented ACLs, on a cluster of four racks.
type operator struct{ framework.Fixture }

func newOperator(t *testing.T, mode release.Mode) operator {
	// Sessions last 9 s, the default of KRaft. Shorter ones expire on a busy machine, which adds unplanned failovers.
	spec := localkafka.Spec{Mode: mode, Brokers: 4, Users: map[string]string{localkafka.Admin: "secret", "ops": "secret"}}
	if mode == release.ZK {
		spec.First = 4 // the controller must survive the loss of brokers 1 and 2
		spec.Properties = map[string]string{"zookeeper.session.timeout.ms": "9000"}
	}
	o := operator{framework.Start(t, spec)}
	o.Connection = append(o.Connection, "--command-config", o.File("client.properties", `security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="ops" password="secret";`))
	o.grantACLs()
	t.Chdir(t.TempDir()) // elect exports below the working directory
	return o
}

func (o operator) grantACLs() {
	created := 0
	for _, acls := range []*kadm.ACLBuilder{
		kadm.NewACLs().Clusters().Operations(kadm.OpDescribe, kadm.OpDescribeConfigs, kadm.OpAlter, kadm.OpAlterConfigs),
		kadm.NewACLs().Topics("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe,
			kadm.OpDescribeConfigs, kadm.OpRead, kadm.OpWrite, kadm.OpAlterConfigs),
	} {
		results, err := o.Admin.CreateACLs(o.Context(), acls.Allow("User:ops").AllowHosts("*"))
		require.NoError(o, err)
		for _, r := range results {
			require.NoError(o, r.Err)
		}
		created += len(results)
	}
	o.awaitACLs(created)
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

// awaitStatus waits until status prints all texts.
func (o operator) awaitStatus(texts ...string) {
	o.Helper()
	o.Await("status", func(t *assert.CollectT) {
		screen := o.TryCommand("status").Output()
		for _, text := range texts {
			require.Contains(t, screen, text)
		}
	})
}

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
