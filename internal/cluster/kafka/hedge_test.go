package kafka

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework/tier"
)

// A hedged request is sent again, to another broker, if the first attempt has not succeeded after hedgeDelay.

// patient contains timeouts that even a busy machine does not exceed. Timeouts.Straggler keeps its default, because a
// test depends on that value.
var patient = Timeouts{Request: 15 * time.Minute, Controller: 15 * time.Minute}

func newFakeCluster(t *testing.T, brokers int) (*kfake.Cluster, *Client) {
	fake := kfake.MustCluster(kfake.NumBrokers(brokers), kfake.SeedTopics(2, "t"))
	t.Cleanup(fake.Close)
	c, err := Connect(Settings{Bootstrap: fake.ListenAddrs(), Timeouts: patient}, func(string) {})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return fake, c
}

// An unresponsive broker stays registered until its session expires.
func TestSnapshotUnresponsiveBroker(t *testing.T) {
	tier.Slow(t)
	fake, c := newFakeCluster(t, 3)
	_, err := c.Snapshot(t.Context())
	require.NoError(t, err)

	over := make(chan struct{})
	t.Cleanup(func() { close(over) })
	hung := make(chan struct{}, 1000)
	fake.Control(func(kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		if fake.CurrentNode() == 1 {
			hung <- struct{}{}
			fake.SleepControl(func() { <-over })
		}
		return nil, nil, false
	})
	for range 5 { // each iteration picks different brokers
		// This is long enough for a slow machine, but fails a snapshot that waits for the 15-minute timeouts.
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		s, err := c.Snapshot(ctx)
		cancel()
		require.NoError(t, err)
		require.Len(t, s.Brokers, 3)
		require.Empty(t, s.Missing)
	}
	require.NotEmpty(t, hung, "nothing was asked of the broker that hangs")
}

// requestorFunc is a broker that answers with a function.
type requestorFunc func() kmsg.Response

func (f requestorFunc) Request(context.Context, kmsg.Request) (kmsg.Response, error) { return f(), nil }

// twoBrokers is a Transport with fixed routing. Requests for a specific broker go to given, and all other requests go
// to the embedded requestorFunc. kgo would choose randomly, and could queue the second attempt behind the first.
type twoBrokers struct {
	requestorFunc
	given requestorFunc
}

func (b twoBrokers) Broker(int32) kmsg.Requestor { return b.given }
func (twoBrokers) Close()                        {}

// A slow success wins over a fast response with an error code.
func TestRegistryPrefersSlowSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failed := make(chan struct{}, hedgeAttempts)
		c := NewClient(twoBrokers{
			given: func() kmsg.Response {
				<-time.After(hedgeDelay * 3 / 2)
				fenced := kmsg.DescribeClusterResponseBroker{NodeID: 7, IsFenced: true}
				return &kmsg.DescribeClusterResponse{Version: 2, Brokers: []kmsg.DescribeClusterResponseBroker{fenced}}
			},
			requestorFunc: func() kmsg.Response {
				failed <- struct{}{}
				return &kmsg.DescribeClusterResponse{Version: 2, ErrorCode: kerr.RequestTimedOut.Code}
			},
		})
		c.reached.Store(new(int32(1)))

		r, err := c.registry(t.Context())
		require.NoError(t, err)
		require.Equal(t, []Broker{{ID: 7}}, r.fenced)
		require.Len(t, failed, 1)
	})
}

// An unreadable observer list must not be taken for an empty one.
func TestSnapshotUnknownObservers(t *testing.T) {
	fake, c := newFakeCluster(t, 2)
	s, err := c.Snapshot(t.Context())
	require.NoError(t, err)
	require.False(t, s.Observers.Unknown)
	fake.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		r := kmsg.NewDescribeConfigsResponseResource()
		r.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		resp.Resources = append(resp.Resources, r)
		return resp, nil, true
	})
	s, err = c.Snapshot(t.Context())
	require.NoError(t, err)
	require.True(t, s.Observers.Unknown)
}

// In each case, tries lists the duration and result of each attempt. want is the index of the attempt whose result is
// returned, and took is the total time.
func TestHedged(t *testing.T) {
	failed := errors.New("failed")
	type try struct {
		after time.Duration
		err   error
	}
	const long = time.Hour
	tests := []struct {
		name  string
		tries []try
		took  time.Duration
		want  int
		err   error
	}{
		{name: "the first attempt succeeds quickly", tries: []try{{hedgeDelay / 2, nil}}, took: hedgeDelay / 2, want: 0},
		{
			name:  "the first attempt hangs",
			tries: []try{{long, nil}, {hedgeDelay / 2, nil}},
			took:  hedgeDelay * 3 / 2,
			want:  1,
		},
		{
			name:  "the first attempt is slow, but finishes before the second",
			tries: []try{{hedgeDelay * 3 / 2, nil}, {long, nil}},
			took:  hedgeDelay * 3 / 2,
			want:  0,
		},
		{name: "two attempts hang", tries: []try{{long, nil}, {long, nil}, {0, nil}}, took: 2 * hedgeDelay, want: 2},
		{name: "the first attempt fails", tries: []try{{hedgeDelay / 2, failed}, {0, nil}}, took: hedgeDelay / 2, want: 1},
		{
			name:  "an authorization error is not retried",
			tries: []try{{hedgeDelay / 2, kerr.ClusterAuthorizationFailed}},
			took:  hedgeDelay / 2,
			want:  0,
			err:   kerr.ClusterAuthorizationFailed,
		},
		{
			name:  "the second attempt fails while the first is pending",
			tries: []try{{3 * hedgeDelay, nil}, {0, failed}, {long, nil}},
			took:  3 * hedgeDelay,
			want:  0,
		},
		{
			name:  "all attempts fail",
			tries: []try{{3 * hedgeDelay, failed}, {0, failed}, {0, failed}},
			took:  3 * hedgeDelay,
			want:  0,
			err:   failed,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				n, err := hedged(t.Context(), hedgeDelay, hedgeAttempts, 1, func(ctx context.Context, n int) (int, error) {
					select {
					case <-ctx.Done():
						return n, ctx.Err()
					case <-time.After(test.tries[n].after):
						return n, test.tries[n].err
					}
				})
				require.ErrorIs(t, err, test.err)
				if test.err == nil {
					require.Equal(t, test.want, n)
				}
				require.Equal(t, test.took, time.Since(began))
			})
		})
	}
}
