package experiment

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestComparisonSummaryCountsEverySetting(t *testing.T) {
	d := comparisonData{Data{Samples: map[string][]float64{
		key(gapProfile.name, viaObserver, "duplicated"):         {0, 0, 99}, // only the median counts
		key(gapProfile.name, viaMirror, "duplicated"):           {5, 5, 5},
		key(recommendedProfile.name, viaObserver, "duplicated"): {7}, // a tie
		key(recommendedProfile.name, viaMirror, "duplicated"):   {7},
		key(defaultProfile.name, viaObserver, "failback MB"):    {2},
		key(defaultProfile.name, viaSameTopic, "failback MB"):   {3},
		key(defaultProfile.name, viaSecondTopic, "failback MB"): {1},
	}}}

	summary := d.summaryTable().String()

	require.Contains(t, summary, "| records duplicated | 1 of 3 | 0 of 3 |")
	require.Contains(t, summary, "| failback bytes, if MirrorMaker copies the whole topic | 1 of 3 | 0 of 3 |")
	require.Contains(t, summary, "| failback bytes, if MirrorMaker uses a second topic | 0 of 3 | 1 of 3 |")
}
