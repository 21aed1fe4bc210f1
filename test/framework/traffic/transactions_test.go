package traffic

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework/history"
	"observer-patch/test/framework/tier"
)

// The producer must keep retrying a commit while its coordinator refuses connections, because Kafka replaces a killed
// coordinator only after its session has expired.
func TestCommitOutlastsTheCoordinatorsOutage(t *testing.T) {
	tier.Slow(t) // waits for the retries
	cluster, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, "ledger"))
	require.NoError(t, err)
	defer cluster.Close()

	coordinator := cluster.ListenAddrs()[cluster.CoordinatorFor("p")]
	const deadSeed = "127.0.0.1:1"
	var refusalsLeft atomic.Int32
	var killed atomic.Bool
	cluster.ControlKey(kmsg.EndTxn.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		refusalsLeft.Store(50)
		killed.Store(true)
		return nil, errors.New("closes the connection"), true
	})
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == deadSeed || addr == coordinator && refusalsLeft.Add(-1) >= 0 {
			return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}

	rec, err := history.NewRecorder(filepath.Join(t.TempDir(), "events.jsonl.zst"))
	require.NoError(t, err)
	defer rec.Close()
	opt := Options{Name: "p", ID: "p", Topic: "ledger", Partitions: 1, Size: 100, Timeout: time.Minute, Dial: dial}
	producer, err := newTransactions(append(cluster.ListenAddrs(), deadSeed), opt, rec)
	require.NoError(t, err)
	defer producer.client.Close()

	require.NoError(t, producer.runTransaction(t.Context(), 0))
	require.True(t, killed.Load())
	require.Negative(t, refusalsLeft.Load())
	require.Equal(t, history.Acked, rec.History().Ops()[0].Outcome)
}
