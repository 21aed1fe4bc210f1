package kafka

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Patched brokers report their state as observer.state.* configuration entries. The formats are
// saved.FROM.UNTIL.EPOCH.TOPIC_ID.PARTITION=BYTES, refused.PARTITION=SETTING, and
// fencing.PARTITION=EPOCH:REMAINING_MS:UNCONFIRMED_BROKERS.
func TestParseState(t *testing.T) {
	state := parseState(map[string]string{
		"observer.state.generation":                                  "4",
		"observer.state.saved.3.9.-1.none.a.b-1-20":                  "7",
		"observer.state.saved.0.5.2.x-Yz_0123456789abcdefg.orders-0": "5000000000",
		"observer.state.refused.a.b-1-2":                             "observer.lease.ms",
		"observer.state.fencing.orders-1":                            "7:1500:",
		"observer.state.fencing.orders-2":                            "6:-1:1,2",
		"observer.state.fencing.malformed-0":                         "7:0:99999999999",
		"observer.state.refused.orders-0":                            "observer.max.lag.ms",
	})
	assert.True(t, state.Reported())
	assert.Equal(t, []SavedRecords{
		{PartitionID: PartitionID{Topic: "a.b-1", Partition: 20}, TopicID: "none", From: 3, Until: 9, Epoch: -1, Bytes: 7},
		{PartitionID: PartitionID{Topic: "orders"}, TopicID: "x-Yz_0123456789abcdefg", Until: 5, Epoch: 2, Bytes: 5e9},
	}, state.Saved)
	assert.Equal(t, map[PartitionID]Setting{
		{Topic: "a.b-1", Partition: 2}: SettingLease,
		{Topic: "orders"}:              SettingMaxLag,
	}, state.refused)
	assert.Equal(t, map[PartitionID]Lease{
		{Topic: "orders", Partition: 1}: {LeaderEpoch: 7, Remaining: Known(1500 * time.Millisecond)},
		{Topic: "orders", Partition: 2}: {LeaderEpoch: 6, Unconfirmed: []int32{1, 2}},
	}, state.Leases)

	renamed := parseState(map[string]string{"observer.state.generation": "4", "observer.state.saved.copy": "7"})
	assert.False(t, renamed.Reported(), "a malformed entry must make the state unknown, not empty")
}

func TestCordoned(t *testing.T) {
	for cordoned, want := range map[string]bool{"": false, "/a": false, "/b, /a": true, "*": true} {
		state := parseState(map[string]string{CordonedKey: cordoned, logDirsKey: "/a,/b", logDirKey: "/c"})
		assert.Equal(t, want, state.Cordoned, cordoned)
	}
}

// A request that times out on a lost quorum closes its connection, which fails the next request on that connection.
func TestReadStatesSurvivesAClosedConnection(t *testing.T) {
	fake, c := newFakeCluster(t, 1)
	s, err := c.Snapshot(t.Context())
	require.NoError(t, err)
	closed := make(chan struct{})
	fake.ControlKey(kmsg.DescribeConfigs.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		close(closed)
		return nil, io.EOF, true
	})
	c.ReadStates(t.Context(), s)
	<-closed
	require.Len(t, s.States, 1)
	assert.Empty(t, s.States[0].Problem)
}
