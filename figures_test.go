package observerpatch_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	measurement = regexp.MustCompile(`\d\s?(%|(ms|s|seconds|MB/s|records|duplicates|tests)\b)`)
	number      = regexp.MustCompile(`\b\d+([.,]\d+)*`)
	experiment  = regexp.MustCompile("`make experiment NAME=([a-z-]+)`")
	jarDigest   = regexp.MustCompile(`\b[0-9a-f]{64}\b`)
)

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// storedRun returns the path and page of the experiment whose command is in text. It must have used the current jars.
func storedRun(t *testing.T, text string) (path, run string) {
	t.Helper()
	name := experiment.FindStringSubmatch(text)
	require.NotNil(t, name, "a measurement needs its 'make experiment' command: %s", text)
	path = "evidence/experiments/" + name[1] + "/README.md"
	run = readText(t, path)
	_, conditions, _ := strings.Cut(run, "## Conditions")
	digests, lock := jarDigest.FindAllString(conditions, -1), readText(t, "outputs.lock")
	require.NotEmpty(t, digests, "%s names no jars", path)
	for _, digest := range digests {
		locked := strings.Contains(lock, digest)
		assert.True(t, locked, "%s used jars that are not in outputs.lock; run %s", path, name[0])
	}
	return path, run
}

func TestReadmeFiguresComeFromStoredRuns(t *testing.T) {
	checked := 0
	for _, block := range regexp.MustCompile(`\n\n|\n- `).Split(readText(t, "README.md"), -1) {
		if !measurement.MatchString(block) && !experiment.MatchString(block) {
			continue
		}
		path, run := storedRun(t, block)
		assert.Contains(t, block, "]("+path+")")
		for _, figure := range number.FindAllString(block, -1) {
			checked++
			assert.Contains(t, number.FindAllString(run, -1), strings.ReplaceAll(figure, ",", ""), path)
		}
	}
	assert.NotZero(t, checked)
}

// The site cannot link to evidence/, so the tuning guide quotes its tables and settings.
func TestTuningGuideQuotesStoredRuns(t *testing.T) {
	quoted := regexp.MustCompile(`(?m)^(\|.*\||[a-z.]+=\S+)$`)
	checked := 0
	for section := range strings.SplitSeq(readText(t, "docs/tuning.md"), "\n## ") {
		for _, line := range quoted.FindAllString(section, -1) {
			checked++
			path, run := storedRun(t, section)
			assert.Regexp(t, regexp.QuoteMeta(line)+`\W`, run, path)
		}
	}
	assert.NotZero(t, checked)
}
