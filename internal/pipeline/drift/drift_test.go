package drift_test

import (
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline/drift"
	"observer-patch/test/framework/maventest"
)

// Drift is an upstream change that stops an anchor from matching. An anchor is the upstream text that determines where
// patch code goes. subjects returns the anchor matches in a source tree; see mutation_test.go.

// After a call in an anchored line is renamed, Explain must report the enclosing method and a one-line diff.
func TestExplainDiff(t *testing.T) {
	target := maventest.Target(t, "4.3.1")
	all := subjects(t, maventest.Sources(t, "4.3.1"), target)
	s := all[slices.IndexFunc(all, func(s *subject) bool { return s.found.Hook == "isr-prompt-eviction" })]
	c := s.clone()
	c.lines[c.anchorLine()].text = strings.Replace(c.lines[c.anchorLine()].text, "maybeExpandIsr",
		"maybeExpandTheIsr", 1)
	h := s.found.Source
	_, mismatches := anchor.Locate(c.path, c.text(), []anchor.Hook{h}, target)
	require.Len(t, mismatches, 1)
	change := drift.Explain(mismatches[0], h, drift.Source{Target: target, Text: s.text()},
		drift.Source{Target: target, Text: c.text()})
	assert.Equal(t, anchor.Renamed, change.Miss.Cause)
	assert.Contains(t, change.Member, "updateFollowerFetchState")
	changed := 0
	for _, l := range strings.Split(string(change.Diff), "\n") {
		if (strings.HasPrefix(l, "-") || strings.HasPrefix(l, "+")) && !strings.HasPrefix(l, "---") &&
			!strings.HasPrefix(l, "+++") {
			changed++
		}
	}
	assert.Equal(t, 2, changed, "%s", change.Diff)
}

func TestElsewhereFindsMovedFile(t *testing.T) {
	target := maventest.Target(t, "4.1.0")
	tree := maventest.Sources(t, "4.1.0")
	const old = "metadata/src/main/java/org/apache/kafka/controller/PartitionReassignmentReplicas.java"
	text, err := fs.ReadFile(tree, old)
	require.NoError(t, err)
	i := slices.IndexFunc(catalog(t).For(target), func(f anchor.FileHooks) bool { return f.Path == old })
	// Use a hook whose anchor is inside a method.
	h := catalog(t).For(target)[i].Hooks[1]
	const moved = "server/src/main/java/org/apache/kafka/server/Reassignment.java"
	got, err := drift.Elsewhere(fstest.MapFS{
		moved: {Data: text},
		"a/src/main/scala/PartitionReassignmentReplicas.scala": {Data: []byte("x")},
		"a/src/test/java/PartitionReassignmentReplicas.java":   {Data: text},
	}, old, h, target)
	require.NoError(t, err)
	require.Len(t, got, 2)
	assert.Equal(t, "a/src/main/scala/PartitionReassignmentReplicas.scala", got[0])
	assert.Contains(t, got[1], moved+":")
}

func TestDeletedFileReportsEveryHook(t *testing.T) {
	for _, version := range []string{"3.7.1", "4.1.0"} {
		target := maventest.Target(t, version)
		for _, f := range catalog(t).For(target) {
			if f.New != nil {
				continue
			}
			mismatches := anchor.MissingFile(f.Path, f.Hooks)
			require.Len(t, mismatches, len(f.Hooks))
			for _, m := range mismatches {
				assert.Equal(t, anchor.NoFile, m.Cause)
			}
		}
	}
}
