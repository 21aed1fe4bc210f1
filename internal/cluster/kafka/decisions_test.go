package kafka_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
)

func TestElectedEndsSurviveTheirEncoding(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		var ends []kafka.ElectedEnd
		for topic := range r.IntN(50) {
			first := r.Int32N(2) * (math.MaxInt32 - 5000)
			for partition := range r.Int32N(1 << r.IntN(12)) {
				end := kafka.ElectedEnd{TopicID: fmt.Sprintf("%022d", topic), Partition: first + partition}
				end.EpochEnd = kafka.EpochEnd{Epoch: r.Int32N(1e9), End: r.Int64N(1e18)}
				if r.IntN(2) == 0 {
					end.Winner = kafka.Known(r.Int32())
				}
				if r.IntN(2) == 0 {
					end.LastEpoch = r.Int32N(1e9)
				}
				ends = append(ends, end)
			}
		}

		before := kafka.ParseObservers(map[string]string{"observer.note.elected.99": "old/0:1:2"}, false)
		after := before.With(before.ElectedUpdates(ends))
		require.Equal(t, ends, after.ElectedEnds(), "seed %d", seed)
		for key, value := range after.Configs {
			require.Less(t, len(value), math.MaxInt16, key)
		}
	}
}

func TestMalformedElectedEndsAreIgnored(t *testing.T) {
	const list = ",/,a,a/0:1,a/0:1:-2/9999999999:1:2/0:1:2:/0:1:2"
	stored := kafka.ParseObservers(map[string]string{"observer.note.elected.0": list}, false)
	require.Equal(t, []kafka.ElectedEnd{{TopicID: "a", EpochEnd: kafka.EpochEnd{Epoch: 1, End: 2}}}, stored.ElectedEnds())
}
