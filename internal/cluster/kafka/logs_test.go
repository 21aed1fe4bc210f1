package kafka

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// stubLogEnds makes each broker return successive offsets to ListOffsets, repeating the last.
func stubLogEnds(fake *kfake.Cluster, of map[int32][]int64) {
	fake.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
		left := of[fake.CurrentNode()]
		for _, t := range req.(*kmsg.ListOffsetsRequest).Topics {
			rt := kmsg.NewListOffsetsResponseTopic()
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := kmsg.NewListOffsetsResponseTopicPartition()
				rp.Partition, rp.Offset = p.Partition, left[0]
				rt.Partitions = append(rt.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, rt)
		}
		if len(left) > 1 {
			of[fake.CurrentNode()] = left[1:]
		}
		return resp, nil, true
	})
}

// batch is the header of a record batch with the leader epoch.
func batch(epoch int32) []byte {
	b := make([]byte, batchHeaderSize)
	b[16] = 2
	binary.BigEndian.PutUint32(b[12:], uint32(epoch))
	return b
}

func TestReadLogsConcurrentWrites(t *testing.T) {
	for name, c := range map[string]struct {
		follower, leader []int64
		want             int64
	}{
		"it has everything":                       {[]int64{100}, []int64{100}, 100},
		"it gets there while the leader is asked": {[]int64{90, 120}, []int64{100}, 100},
		"it lacks ten records":                    {[]int64{80, 90}, []int64{100}, 90},
		"it has what the leader lacks":            {[]int64{110}, []int64{100}, 110},
	} {
		t.Run(name, func(t *testing.T) {
			fake, client := newFakeCluster(t, 2)
			s, err := client.Snapshot(t.Context(), "t")
			require.NoError(t, err)
			leader := s.Topics[0].Partitions[0].Leader
			follower := 1 - leader
			stubLogEnds(fake, map[int32][]int64{leader: c.leader, follower: c.follower})
			only := func(_ *Topic, p *Partition, _ int32) bool { return p.ID == 0 }
			require.NoError(t, client.ReadLogs(t.Context(), s, false, only))
			p := &s.Topics[0].Partitions[0]
			assert.Equal(t, Known[int64](100), p.Log(leader).End)
			assert.Equal(t, Known(c.want), p.Log(follower).End)
		})
	}
}

// The follower's last batch has epoch 5. The leader says where that epoch ended in its own log.
func TestFindDiverged(t *testing.T) {
	for name, c := range map[string]struct {
		follower, leader, epochEnd int64
		diverged                   bool
		common                     int64
	}{
		"behind":                                   {80, 100, 90, false, 80},
		"longer than its leader's":                 {100, 62, 60, true, 60},
		"the leader has written more since":        {100, 200, 60, true, 60},
		"the leader does not know the epoch":       {100, 200, -1, true, 0},
		"the follower has just begun to copy more": {80, 100, 80, false, 80},
	} {
		t.Run(name, func(t *testing.T) {
			fake, client := newFakeCluster(t, 2)
			s, err := client.Snapshot(t.Context(), "t")
			require.NoError(t, err)
			p := &s.Topics[0].Partitions[0]
			follower := 1 - p.Leader
			p.Logs = []Log{{Broker: 0, End: Known(c.leader)}, {Broker: 1, End: Known(c.leader)}}
			p.Logs[follower].End = Known(c.follower)
			fake.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
				assert.Equal(t, follower, fake.CurrentNode())
				r := req.(*kmsg.FetchRequest)
				resp := req.ResponseKind().(*kmsg.FetchResponse)
				rt := kmsg.NewFetchResponseTopic()
				rt.Topic, rt.TopicID = r.Topics[0].Topic, r.Topics[0].TopicID
				rp := kmsg.NewFetchResponseTopicPartition()
				rp.RecordBatches = batch(5)
				assert.Equal(t, c.follower-1, r.Topics[0].Partitions[0].FetchOffset)
				rt.Partitions = append(rt.Partitions, rp)
				resp.Topics = append(resp.Topics, rt)
				return resp, nil, true
			})
			fake.ControlKey(int16(kmsg.OffsetForLeaderEpoch), func(req kmsg.Request) (kmsg.Response, error, bool) {
				assert.Equal(t, p.Leader, fake.CurrentNode())
				assert.EqualValues(t, 5, req.(*kmsg.OffsetForLeaderEpochRequest).Topics[0].Partitions[0].LeaderEpoch)
				resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
				rt := kmsg.NewOffsetForLeaderEpochResponseTopic()
				rt.Topic = "t"
				rp := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
				rp.EndOffset = c.epochEnd
				rt.Partitions = append(rt.Partitions, rp)
				resp.Topics = append(resp.Topics, rt)
				return resp, nil, true
			})
			require.NoError(t, client.FindDiverged(t.Context(), s))
			l := p.Log(follower)
			assert.Empty(t, l.Problem)
			assert.Equal(t, c.diverged, l.Diverged)
			assert.Equal(t, Known(c.common), l.Common)
		})
	}
}
