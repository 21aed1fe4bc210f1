package lab

import (
	"os"
	"path/filepath"
	"testing"

	"observer-patch/test/evidence"
	"observer-patch/test/robustness/scenario"

	"github.com/stretchr/testify/require"
)

func TestOverlay(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("dist", 0o755))
	jar := filepath.Join("dist", "kafka_2.13-4.1.0.jar")
	require.NoError(t, os.WriteFile(jar, []byte("jar"), 0o644))
	stock := []string{"/m/a.jar", "/m/kafka_2.13-4.1.0.jar", "/m/b.jar"}

	patched, err := Overlay(stock, "dist")
	require.NoError(t, err)
	require.True(t, filepath.IsAbs(patched[1]), "every node has a working directory of its own: %s", patched[1])
	require.Equal(t, []string{stock[0], patched[1], stock[2]}, patched)
	sums, err := Jars{Stock: stock, Patched: patched}.Digests()
	require.NoError(t, err)
	require.Len(t, sums, 1)

	_, err = Overlay(stock[:1], "dist")
	require.ErrorContains(t, err, "replaces 0 jars", "a bundle of another release")
	_, err = Overlay(append(stock, "/n/kafka_2.13-4.1.0.jar"), "dist")
	require.ErrorContains(t, err, "replaces 2 jars", "two copies")
	_, err = Overlay(stock, t.TempDir())
	require.ErrorContains(t, err, "no jar in")
}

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
