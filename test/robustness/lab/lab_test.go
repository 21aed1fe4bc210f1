package lab

import (
	"testing"

	"observer-patch/test/evidence"
	"observer-patch/test/robustness/scenario"

	"github.com/stretchr/testify/require"
)

func TestCovers(t *testing.T) {
	p := scenario.Plan{Scenario: scenario.Soak, Seconds: 300, Jars: map[string]string{"kafka.jar": "aa"}}
	after := func(change func(*evidence.Run)) bool {
		stored := evidence.Run{Plan: p, Outcome: scenario.Outcome{Verdict: scenario.Pass}}
		change(&stored)
		return covers(stored, p)
	}
	require.True(t, after(func(*evidence.Run) {}))
	require.True(t, after(func(r *evidence.Run) { r.Outcome.Verdict = scenario.Fail }))
	require.False(t, after(func(r *evidence.Run) { r.Outcome.Verdict = scenario.Inconclusive }))
	require.False(t, after(func(r *evidence.Run) { r.Plan.Seconds = 60 }))
	require.False(t, after(func(r *evidence.Run) { r.Plan.Jars = map[string]string{"kafka.jar": "bb"} }))
	require.False(t, after(func(r *evidence.Run) { r.Plan.Settings = map[string]string{"a": "b"} }))
	require.False(t, covers(evidence.Run{}, p))
}
