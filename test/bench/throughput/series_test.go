package throughput

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"gonum.org/v1/gonum/stat"

	"observer-patch/test/evidence"
)

const (
	// In each turn, a topic gets a burst of records, and then single writes, one at a time.
	burstRecords = 200
	singleWrites = 6

	recordBytes = 1000
	batchBytes  = 16 << 10
	// writtenPartitions is how many partitions of a topic get these records. The others are idle.
	writtenPartitions = 3
)

// speed is computed from the median durations of bursts and of single writes.
type speed struct{ recordsPerSecond, latencySeconds float64 }

// series is the result of one launch of the brokers: the mean speed of the tested and the stock brokers in each role.
type series map[evidence.ThroughputRole]sides

type sides struct{ tested, stock speed }

// measureSeries gives the tested jars to a random half of the measured brokers, and measures all topics.
func (c cluster) measureSeries() series {
	brokers := lo.Map(rand.Perm(len(c.measured)), func(i, _ int) int32 { return c.measured[i] })
	half := len(brokers) / 2
	began := time.Now()
	c.restart(brokers[:half])
	c.Logf("restarted in %v, with the tested jars on %v", time.Since(began).Round(time.Second), brokers[:half])

	result := series{}
	for _, p := range c.phases {
		began = time.Now()
		c.awaitRole(p.role, brokers[:half])
		c.Logf("the leaders and ISRs settled in %v", time.Since(began).Round(time.Second))

		producers := lo.Map(brokers, func(broker int32, _ int) *kgo.Client { return c.producer(topicOf(broker)) })
		c.takeTurns(producers, p.warmUp)
		speeds := c.takeTurns(producers, p.duration)
		result[p.role] = sides{tested: mean(speeds[:half]), stock: mean(speeds[half:])}
		c.Logf("%s on %v: %.4v", p.role, brokers, speeds)
	}
	return result
}

func (c cluster) producer(topic string) *kgo.Client {
	return c.Client(kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(batchBytes), kgo.ProducerBatchCompression(kgo.NoCompression()))
}

// takeTurns writes with acks=all through the producers, in random order, and returns the speed of each.
func (c cluster) takeTurns(producers []*kgo.Client, duration time.Duration) []speed {
	value := make([]byte, recordBytes)
	send := func(producer *kgo.Client, count int) (seconds float64) {
		first := rand.IntN(writtenPartitions)
		records := lo.Times(count, func(i int) *kgo.Record {
			return &kgo.Record{Value: value, Partition: int32((first + i) % writtenPartitions)}
		})
		began := time.Now()
		err := producer.ProduceSync(c.Context(), records...).FirstErr()
		seconds = time.Since(began).Seconds()
		require.NoError(c, err)
		return seconds
	}

	burstTimes, singleTimes := make([][]float64, len(producers)), make([][]float64, len(producers))
	for end := time.Now().Add(duration); time.Now().Before(end); {
		for _, i := range rand.Perm(len(producers)) {
			burstTimes[i] = append(burstTimes[i], send(producers[i], burstRecords))
			for range singleWrites {
				singleTimes[i] = append(singleTimes[i], send(producers[i], 1))
			}
		}
	}
	c.Logf("%d bursts and %d single writes per topic", len(burstTimes[0]), len(singleTimes[0]))
	return lo.Times(len(producers), func(i int) speed {
		return speed{burstRecords / median(burstTimes[i]), median(singleTimes[i])}
	})
}

func median(samples []float64) float64 {
	return stat.Quantile(0.5, stat.Empirical, slices.Sorted(slices.Values(samples)), nil)
}

func mean(speeds []speed) speed {
	return speed{
		stat.GeometricMean(lo.Map(speeds, func(s speed, _ int) float64 { return s.recordsPerSecond }), nil),
		stat.GeometricMean(lo.Map(speeds, func(s speed, _ int) float64 { return s.latencySeconds }), nil),
	}
}
