package watch_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/fakekafka"
)

func TestAPromotionKeepsTheLastCopyWithTheMinimalProfile(t *testing.T) {
	for name, hasStopped := range map[string]bool{"the observer has stopped": true, "there is no leader yet": false} {
		t.Run(name, func(t *testing.T) {
			withSpec(t, fakekafka.Spec{Minimal: []int32{1, 2, 3, 4, 5}}, func(f *fixture) {
				f.CreateTopic("lost", 1, []int32{2, 3, 4})
				acknowledged := f.Write("lost", 5)
				f.Kill(2, 3)
				f.ReplaceDisk(2, 3)
				if hasStopped {
					f.Start(2, 3)
					f.Kill(1, 2)
				}

				f.scans(2)
				require.NotEmpty(f, f.Write("orders", 1))
				f.Stop(4)
				f.Start(1, 2, 3, 4)
				require.Equal(f, acknowledged, f.Records("lost", 0, 4))
			})
		})
	}
}
