package sentinel_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/fstest"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/sentinel"
	"observer-patch/internal/upstream/source"
	"observer-patch/internal/upstream/versions"
)

// farm serves fake Kafka sources. The patch does not apply to version 4.2.0, and version 4.1.0 is unavailable while
// broken is set.
type farm struct {
	broken bool
}

const barn = "core/src/main/scala/farm/Barn.scala"

func (f *farm) checker(t *testing.T, steps ...sentinel.Step) *sentinel.Checker {
	t.Helper()
	c, err := anchor.ReadCatalog(fstest.MapFS{
		"anchors/Barn.yaml": {
			Data: []byte("file: " + barn + "\nanchors:\n- hunk: fox\n  in: class Barn\n  before: feed(\n"),
		},
		"patches/core/Barn.scala": {Data: []byte("// region fox: the fox is near\nbark()\n// endregion\n")},
		anchor.SeriesFile:         {Data: []byte("layers: [{name: a, subject: b, message: c, hooks: [fox]}]")},
	})
	require.NoError(t, err)
	return &sentinel.Checker{
		Pipeline: &pipeline.Pipeline{Catalog: c, Tool: "test"},
		Steps:    steps,
		Open: func(_ context.Context, r versions.Release) (*source.Tree, error) {
			text := "class Barn {\n  feed(1)\n}\n"
			switch {
			case r.String() == "4.1.0" && f.broken:
				return nil, errors.New("no route to host")
			case r.String() == "4.2.0":
				text = "class Barn {\n  fed(1)\n}\n"
			}
			return &source.Tree{FS: fstest.MapFS{barn: {Data: []byte(text)}}, Origin: "test"}, nil
		},
	}
}

func matrix(names ...string) *versions.Matrix {
	m := &versions.Matrix{}
	for _, v := range names {
		m.Releases = append(m.Releases, versions.Release{
			Version:      semver.MustParse(v),
			Tag:          v,
			Modes:        []versions.Mode{versions.KRaft},
			Scala:        []string{"2.13"},
			ClassRelease: 17,
			Sources:      []string{"maven", "git"},
			Status:       "supported",
		})
	}
	return m
}

func all(t *testing.T, m *versions.Matrix) []versions.Target {
	t.Helper()
	list, err := m.Targets([]string{"all"}, versions.Variant{Mode: "all", Scala: "all"})
	require.NoError(t, err)
	return list
}

func TestRunDiscardsInterruptedResults(t *testing.T) {
	f := &farm{}
	ctx, cancel := context.WithCancel(t.Context())
	var done []string
	_, err := sentinel.Run(ctx, f.checker(t, sentinel.Source, sentinel.Check), all(t, matrix("4.0.0", "4.1.0", "4.2.0")),
		1, func(r sentinel.Result) {
			done = append(done, r.Target)
			cancel()
		})
	assert.ErrorIs(t, err, context.Canceled)
	assert.Equal(t, []string{"4.0.0-kraft-minimal"}, done)
}

func TestRunContinuesAfterSourceError(t *testing.T) {
	f := &farm{broken: true}
	results, err := sentinel.Run(t.Context(), f.checker(t, sentinel.Source, sentinel.Check),
		all(t, matrix("4.0.0", "4.1.0", "4.2.0")), 1, func(sentinel.Result) {})
	require.NoError(t, err)
	require.Len(t, results, 3)
	assert.Equal(t, sentinel.Passed, results[0].Status())
	assert.Equal(t, sentinel.Failed, results[1].Status())
	assert.Equal(t, sentinel.Drifted, results[2].Status())
}

func TestRunSkipsStepsAfterMismatch(t *testing.T) {
	f := &farm{}
	var got []sentinel.Result
	err := f.checker(t, sentinel.Source, sentinel.Check, sentinel.Apply, sentinel.Compile, sentinel.Verify).CheckTargets(
		t.Context(), all(t, matrix("4.2.0")), func(r sentinel.Result) { got = append(got, r) })
	require.NoError(t, err)
	require.Len(t, got, 1)
	require.Len(t, got[0].Steps, 5)
	assert.Equal(t, sentinel.Drifted, got[0].Steps[1].Status)
	for _, s := range got[0].Steps[2:] {
		assert.Equal(t, sentinel.Skipped, s.Status)
		assert.Equal(t, "not reached: check", s.Detail)
	}
	require.Len(t, got[0].Mismatches, 1)
	assert.Equal(t, anchor.Renamed, got[0].Mismatches[0].Cause)
}

func TestShardsPartitionTargets(t *testing.T) {
	targets := all(t, matrix("4.0.0", "4.0.1", "4.0.2", "4.1.0", "4.1.1", "4.2.0", "4.3.0"))
	for count := 1; count <= 9; count++ {
		seen := map[string]int{}
		for i := 1; i <= count; i++ {
			part, err := sentinel.Shard(targets, fmt.Sprintf("%d/%d", i, count))
			require.NoError(t, err)
			for _, target := range part {
				seen[target.String()]++
			}
		}
		assert.Len(t, seen, len(targets))
		for name, n := range seen {
			assert.Equal(t, 1, n, name)
		}
	}
	for _, bad := range []string{"0/3", "4/3", "1", "a/b", "1/3x", "-1/3", "01/3"} {
		_, err := sentinel.Shard(targets, bad)
		assert.Equal(t, errkind.Invalid, errkind.Of(err), bad)
	}
}

func TestNewVersions(t *testing.T) {
	m := matrix("3.9.0", "4.1.0")
	found := sentinel.NewVersions(m, []string{
		"3.7.0", "4.10.0", "4.1.0", "4.3.0", "3.9.1", "4.4.0-SNAPSHOT", "4.5", "old",
	})
	var names []string
	for _, n := range found {
		names = append(names, n.Name)
	}
	assert.Equal(t, []string{"3.9.1", "4.3.0", "4.10.0"}, names)

	rel, err := found[1].Release(m)
	require.NoError(t, err)
	entry, err := rel.Entry()
	require.NoError(t, err)
	assert.Equal(t, "- version: 4.3.0\n  tag: 4.3.0\n  modes: [kraft]\n  scala: [\"2.13\"]\n  class-release: 17\n"+
		"  sources: [maven, git]\n  status: supported\n", entry)
	read, err := versions.ReadMatrix([]byte("releases:\n"+entry), "proposed")
	require.NoError(t, err, "the proposed entry must be valid in versions.yaml")
	assert.Equal(t, "4.3.0", read.Releases[0].String())
	rel, err = sentinel.Candidate{Name: "trunk", Version: "4.4.0", Tag: "4.4.0-rc1"}.Release(m)
	require.NoError(t, err)
	assert.Equal(t, "4.4.0-rc1", rel.Tag)
}

func TestDiscovererExplainsDrift(t *testing.T) {
	f := &farm{}
	m := matrix("4.0.0", "4.1.0")
	c := f.checker(t, sentinel.Source, sentinel.Check, sentinel.Apply)
	scout := &sentinel.Discoverer{
		Matrix:  m,
		Catalog: c.Pipeline.Catalog,
		Known:   c.Open,
		New: func(ctx context.Context, n *sentinel.Candidate) (*source.Tree, error) {
			if n.Version == "4.3.0" {
				return nil, errors.New("no sources\nanywhere")
			}
			rel, err := n.Release(m)
			require.NoError(t, err)
			return c.Open(ctx, rel)
		},
		Checker: func(sentinel.Candidate) *sentinel.Checker { return c },
	}
	try := func(version string) sentinel.Candidate {
		n := sentinel.Candidate{Name: version, Version: version, Published: true}
		require.NoError(t, scout.Try(t.Context(), &n))
		return n
	}
	same := try("4.1.1")
	assert.Equal(t, "would work as is: every anchor matches once; not built", same.Verdict)
	assert.Equal(t, sentinel.Passed, same.Status)
	assert.Contains(t, same.Entry, "version: 4.1.1")
	assert.Contains(t, same.Entry, "sources: [git]", "the sources did not come from Maven")
	assert.False(t, same.Verified(), "a version that was not built is not verified")

	moved := try("4.2.0")
	assert.Equal(t, "anchors moved: fox renamed", moved.Verdict)
	assert.Equal(t, sentinel.Drifted, moved.Status)
	require.Len(t, moved.Drifts, 1)
	d := moved.Drifts[0]
	assert.Equal(t, "4.1.0", d.LastGood)
	assert.Equal(t, anchor.Renamed, d.Cause)
	assert.Equal(t, 1, d.Removed, "the anchored line is an entire class member, so it counts as removed")
	assert.Zero(t, d.Added)

	out := try("4.3.0")
	assert.Equal(t, sentinel.Failed, out.Status, "unavailable sources must be reported as a failure")
	assert.False(t, out.Verified())
	report := sentinel.Report{Candidates: []sentinel.Candidate{out}}
	asXML, err := report.JUnit()
	require.NoError(t, err)
	for _, text := range []string{report.Text(), string(report.Markdown()), string(asXML)} {
		assert.Contains(t, text, "anywhere", "the cause is in the second line of the error")
	}
}

func TestBranchVersion(t *testing.T) {
	v, err := source.VersionOf(fstest.MapFS{
		"gradle.properties": {Data: []byte("group=x\nversion=4.4.0-SNAPSHOT\nscalaVersion=2.13.18\n")},
	})
	require.NoError(t, err)
	assert.Equal(t, "4.4.0", v)
	_, err = source.VersionOf(fstest.MapFS{"gradle.properties": {Data: []byte("version=trunk\n")}})
	assert.ErrorContains(t, err, "expected a line version=")
	_, err = source.VersionOf(fstest.MapFS{})
	assert.Error(t, err)
}
