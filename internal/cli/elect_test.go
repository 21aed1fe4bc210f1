package cli_test

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
)

// leaderlessCluster has one leaderless partition whose only live replica is observer 3, which is electable once
// promoted.
type leaderlessCluster struct {
	mu     sync.Mutex
	leader int32
	listed bool
	// interrupt is called instead of an election, when it is set.
	interrupt func()
}

func (l *leaderlessCluster) start(t *testing.T) string {
	c, err := kfake.NewCluster(kfake.NumBrokers(4), kfake.SeedTopics(1, "orders"), kfake.ClusterID("fake"))
	require.NoError(t, err)
	t.Cleanup(c.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...))
	require.NoError(t, err)
	defer client.Close()
	brokers, err := kadm.NewClient(client).ListBrokers(t.Context())
	require.NoError(t, err)
	host, port := brokers[3].Host, brokers[3].Port
	address := fmt.Sprintf("%s:%d", host, port)
	_, err = kadm.NewClient(client).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{
		{Name: "observer.broker.ids", Value: kmsg.StringPtr("3")},
	})
	require.NoError(t, err)
	l.leader, l.listed = -1, true
	answer := func(key kmsg.Key, f func(kmsg.Request) kmsg.Response) {
		c.ControlKey(int16(key), func(req kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			l.mu.Lock()
			defer l.mu.Unlock()
			resp := f(req)
			return resp, nil, resp != nil
		})
	}
	answer(kmsg.Metadata, func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		resp.ClusterID, resp.ControllerID = kmsg.StringPtr("fake"), 3
		b := kmsg.NewMetadataResponseBroker()
		b.NodeID, b.Host, b.Port = 3, host, port
		resp.Brokers = append(resp.Brokers, b)
		p := kmsg.NewMetadataResponseTopicPartition()
		p.Leader, p.Replicas, p.ISR = l.leader, []int32{0, 1, 2, 3}, []int32{0}
		topic := kmsg.NewMetadataResponseTopic()
		topic.Topic, topic.Partitions = kmsg.StringPtr("orders"), append(topic.Partitions, p)
		resp.Topics = append(resp.Topics, topic)
		return resp
	})
	answer(kmsg.IncrementalAlterConfigs, func(req kmsg.Request) kmsg.Response {
		entry := req.(*kmsg.IncrementalAlterConfigsRequest).Resources[0].Configs[0]
		assert.Equal(t, "observer.broker.ids", entry.Name)
		l.listed = *entry.Value != ""
		return nil // the cluster keeps it itself
	})
	answer(kmsg.ListOffsets, func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
		rt, rp := kmsg.NewListOffsetsResponseTopic(), kmsg.NewListOffsetsResponseTopicPartition()
		rp.Offset, rt.Topic = 100, "orders"
		rt.Partitions = append(rt.Partitions, rp)
		resp.Topics = append(resp.Topics, rt)
		return resp
	})
	answer(kmsg.Fetch, func(req kmsg.Request) kmsg.Response {
		r, resp := req.(*kmsg.FetchRequest), req.ResponseKind().(*kmsg.FetchResponse)
		rt, rp := kmsg.NewFetchResponseTopic(), kmsg.NewFetchResponseTopicPartition()
		rt.Topic, rt.TopicID = r.Topics[0].Topic, r.Topics[0].TopicID
		rp.RecordBatches = make([]byte, 61)
		rp.RecordBatches[16] = 2
		binary.BigEndian.PutUint64(rp.RecordBatches[35:], uint64(time.Date(2026, 12, 17, 3, 12, 4, 0, time.UTC).UnixMilli()))
		rt.Partitions = append(rt.Partitions, rp)
		resp.Topics = append(resp.Topics, rt)
		return resp
	})
	answer(kmsg.ElectLeaders, func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
		rt, rp := kmsg.NewElectLeadersResponseTopic(), kmsg.NewElectLeadersResponseTopicPartition()
		rp.ErrorCode = kerr.EligibleLeadersNotAvailable.Code
		if l.interrupt != nil {
			l.interrupt()
		} else if unclean := req.(*kmsg.ElectLeadersRequest).ElectionType == 1; unclean && !l.listed {
			l.leader, rp.ErrorCode = 3, 0
		}
		rt.Topic, rt.Partitions = "orders", append(rt.Partitions, rp)
		resp.Topics = append(resp.Topics, rt)
		return resp
	})
	return address
}

func TestElectLastObserver(t *testing.T) {
	l := &leaderlessCluster{}
	address := l.start(t)
	code, _, errs := runCLI(t, t.Context(), "promote", "3", "--bootstrap-server", address)
	assert.Equal(t, exit.Refused, code)
	assert.Contains(t, errs, "no leader: orders-0. Observer 3 protects its log")

	code, out, errs := runCLI(t, t.Context(), "elect", "--bootstrap-server", address)
	assert.Equal(t, exit.Refused, code, "nobody has typed yes")
	assert.Regexp(t, `(?m)^orders-0 +3 +100 +2026-12-17 03:12:04 +0 1 2 +records held only by offline replicas$`, out)
	assert.Contains(t, out, "Records held only by brokers 0, 1 and 2 will be lost permanently")
	assert.Contains(t, errs, "nothing was changed")
	assert.EqualValues(t, -1, l.leader)
	assert.True(t, l.listed)

	interrupted := observerPatch(t, "elect", "--bootstrap-server", address)
	stdin, err := interrupted.StdinPipe()
	require.NoError(t, err)
	defer time.AfterFunc(5*time.Minute, func() { _ = stdin.Close() }).Stop() // ends one that ignores Ctrl-C
	stderr, err := interrupted.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, interrupted.Start())
	question, err := bufio.NewReader(stderr).ReadString('?')
	require.NoError(t, err, question)
	require.NoError(t, interrupted.Process.Signal(os.Interrupt))
	rest, err := io.ReadAll(stderr)
	require.NoError(t, err)
	require.Error(t, interrupted.Wait())
	assert.Contains(t, string(rest), "observer-patch: interrupted")

	code, out, errs = runCLI(t, t.Context(), "elect", "--yes", "--bootstrap-server", address)
	require.Equal(t, exit.Done, code, errs)
	assert.EqualValues(t, 3, l.leader)
	assert.Contains(t, out, "writes work on all partitions", "min.insync.replicas is 1")
	assert.Contains(t, out, "observer-patch demote 3 --bootstrap-server "+address)
}

func TestElectInterruptedPrintsUndo(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	l := &leaderlessCluster{interrupt: interrupt}
	address := l.start(t)
	code, out, errs := runCLI(t, ctx, "elect", "--yes", "--bootstrap-server", address)
	assert.Equal(t, exit.Failed, code)
	assert.Contains(t, errs, "interrupted")
	assert.False(t, l.listed)
	assert.NotContains(t, out, "elected")
	assert.Contains(t, out, "observer-patch demote 3 --bootstrap-server "+address)
}
