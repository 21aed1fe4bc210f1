package lab

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/framework/history"
	"observer-patch/test/robustness/evidence"
	"observer-patch/test/robustness/scenario"
)

func TestJarsAge(t *testing.T) {
	jars := map[string]string{"kafka.jar": "aa"}
	outputs := bundle.Outputs{Targets: map[string][]bundle.LockedOutput{
		"3.9.2-both":  {{JDK: 17}, {JDK: 21, Jars: jars}},
		"3.9.2-kraft": {{JDK: 17}},
		"4.1.0-kraft": {{JDK: 17, Jars: map[string]string{"kafka.jar": "bb"}}},
	}}
	for version, want := range map[string]string{"3.9.2": "current", "4.1.0": "old", "4.3.1": "not locked"} {
		p := scenario.Plan{Release: version, Mode: release.KRaft, Jars: jars, Generation: 1}
		require.Equal(t, "generation 1", jarsAge(outputs, p), version)
		p.Generation = release.Generation
		require.Equal(t, want, jarsAge(outputs, p), version)
	}
}

const storedEvidence = "../../../evidence"

func TestStoredEvidence(t *testing.T) {
	outputs, err := bundle.ReadOutputs(observerpatch.Data())
	require.NoError(t, err)
	_, err = Recheck(storedEvidence, outputs, false)
	require.NoError(t, err, "after changing a rule, run: observer-lab recheck --rewrite evidence")
}

// The index adds up the soak runs, so they must all have tested the settings that we recommend now.
func TestStoredSoakUsedTheCurrentSettings(t *testing.T) {
	runs, err := evidence.Load(storedEvidence)
	require.NoError(t, err)
	soak, err := scenario.Find(scenario.Soak)
	require.NoError(t, err)
	for _, r := range runs {
		if p := r.Plan; p.Scenario == soak.ID && p.Generation == release.Generation {
			require.Equal(t, soak.NewPlan(p.Release, p.Mode).Settings, p.Settings, "repeat or delete %s", r.Path)
		}
	}
}

// Deleting a run that failed leaves a gap in the matrix, or in the seeds of the soak.
func TestStoredEvidenceHasNoGaps(t *testing.T) {
	runs, err := evidence.Load(storedEvidence)
	require.NoError(t, err)
	pages, err := evidence.Pages(storedEvidence, runs)
	require.NoError(t, err)
	require.Empty(t, regexp.MustCompile(`.*\| not run \|.*`).FindAllString(pages["README.md"], -1), "run 'make lab'")
	seeds := map[string]uint64{}
	for _, r := range runs {
		leg := evidence.Leg(r.Plan)
		if r.Plan.Scenario == scenario.Soak {
			seeds[leg]++
			require.Equal(t, int(seeds[leg]), int(r.Plan.Seed), "the soak on %s skips a seed; run 'make soak'", leg)
		}
	}
}

func TestStoredEvidenceSize(t *testing.T) {
	const block = 4096
	var size int64
	require.NoError(t, filepath.Walk(storedEvidence, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			size += (info.Size() + block - 1) / block * block
		}
		return err
	}))
	require.Less(t, size, int64(5_000_000))
}

func TestRecheckDetectsTampering(t *testing.T) {
	h, err := history.Load(filepath.Join(storedEvidence, "4.1.0-kraft", "S20.events.zst"))
	require.NoError(t, err)
	root := t.TempDir()
	run, err := evidence.Store(root, h)
	require.NoError(t, err)
	detectAndRepair := func(want string) {
		_, err := Recheck(root, bundle.Outputs{}, false)
		require.ErrorContains(t, err, want)
		for _, rewrite := range []bool{true, false} {
			_, err = Recheck(root, bundle.Outputs{}, rewrite)
			require.NoError(t, err)
		}
	}
	run.Outcome.Measurements[0].MS++
	require.NoError(t, run.Write())
	detectAndRepair("do not match their events")
	require.NoError(t, os.Remove(filepath.Join(root, "4.1.0-kraft", "results.json.zst")))
	detectAndRepair("do not match their events")
	require.NoError(t, os.WriteFile(filepath.Join(root, "4.1.0.md"), []byte("pass"), 0o644))
	detectAndRepair("4.1.0.md does not match")
}
