package safety_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/test/fakekafka"
)

// LoseTail(n, brokers...) removes the last n records from the logs of those brokers.

// withDivergedObserver runs test on a cluster whose observer 4 has offsets 2 to 4, which its leader has lost.
func withDivergedObserver(t *testing.T, test func(*testing.T, *fakekafka.Cluster, *kafka.Client)) {
	synctest.Test(t, func(t *testing.T) {
		c := fakekafka.New(fakekafka.Spec{Racks: []string{"a", "b", "c", "d"}})
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("orders", 1, []int32{1, 2, 4})
		c.Write("orders", 5)
		c.Kill(1, 2)
		c.LoseTail(3, 1, 2)
		c.Start(1, 2)
		test(t, c, kafka.NewClient(c))
	})
}

// The losses that the operator has accepted must include every record that is at risk when the plan is applied.
func TestApplyRequiresThatAcceptedLossesCoverTheActualOnes(t *testing.T) {
	tests := []struct {
		name string
		// accept turns the actual loss into the loss that the operator accepted earlier.
		accept  func(*safety.Loss)
		refused bool
	}{
		{name: "the same loss", accept: func(*safety.Loss) {}},
		{name: "the first records expired after the confirmation", accept: func(l *safety.Loss) { l.From-- }},
		{name: "the log shrank after the confirmation", accept: func(l *safety.Loss) { l.Until++ }},
		{name: "the log grew after the confirmation", accept: func(l *safety.Loss) { l.Until-- }, refused: true},
		{
			name:    "the leader lost more records after the confirmation",
			accept:  func(l *safety.Loss) { l.From++ },
			refused: true,
		},
		{name: "the offsets were reused after the confirmation", accept: func(l *safety.Loss) { l.Epoch-- }, refused: true},
		{name: "another reason", accept: func(l *safety.Loss) { l.Reason = safety.Leaderless }, refused: true},
		{name: "another broker", accept: func(l *safety.Loss) { l.Broker = 2 }, refused: true},
		{name: "another partition", accept: func(l *safety.Loss) { l.Partition = 1 }, refused: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withDivergedObserver(t, func(t *testing.T, c *fakekafka.Cluster, client *kafka.Client) {
				s, err := client.Inspect(t.Context())
				require.NoError(t, err)
				removeObserver := assign(1, 2)
				accepted := safety.Losses(s, removeObserver)
				require.Len(t, accepted, 1)
				test.accept(&accepted[0])

				err = safety.Apply(t.Context(), client, removeObserver, accepted)
				if test.refused {
					assert.Equal(t, errkind.Refused, errkind.Of(err))
					assert.Len(t, c.Records("orders", 0, 4), 5)
				} else {
					assert.NoError(t, err)
					assert.Equal(t, []int32{1, 2}, c.Partition("orders", 0).Replicas)
				}
			})
		})
	}
}

// A diverged replica truncates its log once it is no longer an observer. Apply must refuse that change for every
// setting that can define observers.
func TestApplyChecksEveryPlanThatCanUnguard(t *testing.T) {
	tests := []struct {
		name string
		// listedBy and listed are the key and the value of the setting that makes broker 4 an observer.
		listedBy, listed string
	}{
		{name: "by id", listedBy: "observer.broker.ids", listed: "4"},
		{name: "by rack", listedBy: "observer.racks", listed: "d"},
		{name: "for one topic", listedBy: "observer.topic.orders.broker.ids", listed: "4"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withDivergedObserver(t, func(t *testing.T, c *fakekafka.Cluster, client *kafka.Client) {
				c.SetDefault(test.listedBy, test.listed)
				if test.listedBy != "observer.broker.ids" {
					c.SetDefault("observer.broker.ids", "")
				}
				unlist := safety.Plan{Config: kafka.ConfigUpdates{test.listedBy: new("")}}
				assert.Equal(t, errkind.Refused, errkind.Of(safety.Apply(t.Context(), client, unlist, nil)))
				assert.Equal(t, test.listed, c.Defaults()[test.listedBy])
			})
		})
	}
}

func TestApplyIfChecksThePreconditionOfAHarmlessPlan(t *testing.T) {
	withDivergedObserver(t, func(t *testing.T, c *fakekafka.Cluster, client *kafka.Client) {
		const key = "observer.promotion"
		harmless := safety.Plan{Config: kafka.ConfigUpdates{key: new("none")}}
		err := safety.ApplyIf(t.Context(), client, harmless, nil, func(*kafka.Snapshot) error { return assert.AnError })
		assert.Equal(t, assert.AnError, err)
		assert.NotContains(t, c.Defaults(), key)

		require.NoError(t, safety.Apply(t.Context(), client, harmless, nil))
		assert.Contains(t, c.Defaults(), key)
	})
}

// fail makes the requests of one type fail.
func fail(c *fakekafka.Cluster, key kmsg.Key) {
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if req.Key() == key.Int16() {
			return kerr.ClusterAuthorizationFailed
		}
		return nil
	})
}

func TestApplyNeedsTheObserverConfigurationToChangeIt(t *testing.T) {
	withDivergedObserver(t, func(t *testing.T, c *fakekafka.Cluster, client *kafka.Client) {
		fail(c, kmsg.DescribeConfigs)
		err := safety.Apply(t.Context(), client, list("3,4"), nil)
		assert.Equal(t, errkind.Refused, errkind.Of(err))
		assert.Equal(t, "4", c.Defaults()["observer.broker.ids"])
		assert.NoError(t, safety.Apply(t.Context(), client, assign(2, 1, 4), nil),
			"a reassignment does not need the observer configuration")
	})
}

// electObserver kills brokers 1 and 2. It returns a plan that elects observer 4, and the losses of that plan.
func electObserver(t *testing.T, c *fakekafka.Cluster, client *kafka.Client) (safety.Plan, []safety.Loss) {
	c.Kill(1, 2)
	p := elect(4)
	p.Config = list("").Config
	p.Assignments = assign(4, 1, 2).Assignments
	s, err := client.Inspect(t.Context())
	require.NoError(t, err)
	return p, safety.Losses(s, p)
}

func TestApplyElects(t *testing.T) {
	withDivergedObserver(t, func(t *testing.T, c *fakekafka.Cluster, client *kafka.Client) {
		p, losses := electObserver(t, c, client)
		var last kmsg.Key
		var steps []kmsg.Key
		var mu sync.Mutex
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			mu.Lock()
			defer mu.Unlock()
			key := kmsg.Key(req.Key())
			awaitsConfig := key == kmsg.DescribeConfigs && last == kmsg.AlterPartitionAssignments
			if fakekafka.Mutates(req) || awaitsConfig {
				last = key
				steps = append(steps, key)
			}
			return nil
		})
		require.NoError(t, safety.Apply(t.Context(), client, p, losses))
		assert.EqualValues(t, 4, c.Partition("orders", 0).Leader)
		want := []kmsg.Key{
			kmsg.IncrementalAlterConfigs, kmsg.AlterPartitionAssignments, kmsg.DescribeConfigs, kmsg.ElectLeaders,
		}
		assert.Equal(t, want, steps)
	})
}

func TestApplyStopsAtTheFirstFailure(t *testing.T) {
	for _, key := range []kmsg.Key{kmsg.IncrementalAlterConfigs, kmsg.AlterPartitionAssignments, kmsg.ElectLeaders} {
		t.Run(key.Name(), func(t *testing.T) {
			withDivergedObserver(t, func(t *testing.T, c *fakekafka.Cluster, client *kafka.Client) {
				p, losses := electObserver(t, c, client)
				fail(c, key)
				assert.Error(t, safety.Apply(t.Context(), client, p, losses))
				assert.Equal(t, kafka.None, c.Partition("orders", 0).Leader)
			})
		})
	}
}

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		err := safety.Await(t.Context(), func() (string, error) { return "a leader", nil })
		assert.EqualError(t, err, "timed out after 1m0s waiting for a leader")
		assert.InDelta(t, time.Minute, time.Since(start), float64(time.Second))

		err = safety.Await(t.Context(), func() (string, error) { return "a leader", assert.AnError })
		assert.Equal(t, assert.AnError, err)
	})
}

func TestAwaitConfig(t *testing.T) {
	withDivergedObserver(t, func(t *testing.T, c *fakekafka.Cluster, client *kafka.Client) {
		c.Kill(2) // an offline broker is not waited for
		time.AfterFunc(10*time.Second, func() { c.SetDefault("observer.broker.ids", "3,4") })
		s, err := safety.AwaitConfig(t.Context(), client, list("3,4").Config)
		require.NoError(t, err)
		assert.True(t, s.Listed("orders", 3))
	})
}
