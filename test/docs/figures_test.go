package docs_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	measurement  = regexp.MustCompile(`\d\s?(%|(ms|s|seconds|minutes|hours|MB/s|records|duplicates|tests|runs)\b)`)
	number       = regexp.MustCompile(`\b\d+([.,]\d+)*`)
	result       = regexp.MustCompile(`\d+[.,]\d+`)
	experiment   = regexp.MustCompile("`make experiment NAME=([a-z-]+)`")
	sha256Digest = regexp.MustCompile(`\b[0-9a-f]{64}\b`)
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
	assertCurrent(t, conditions, name[0])
	return path, run
}

// assertCurrent requires that text has digests of jars or patches, all of them locked. command regenerates text.
func assertCurrent(t *testing.T, text, command string) {
	t.Helper()
	digests := sha256Digest.FindAllString(text, -1)
	lock := readText(t, "outputs.lock")
	assert.NotEmpty(t, digests, "the stored run does not say what it tested; run %s", command)
	for _, digest := range digests {
		locked := strings.Contains(lock, digest)
		assert.True(t, locked, "the stored run tested %s, which is not in outputs.lock; run %s", digest, command)
	}
}

func TestReportsDescribeTheCurrentPatch(t *testing.T) {
	for _, target := range []string{"mutation", "throughput", "upstream-tests"} {
		assertCurrent(t, readText(t, "evidence/"+target+".md"), "`make "+target+"`")
	}
}

// cell locates a value in a Markdown table, by the first cells of its row and the heading of its column.
type cell struct{ row, column string }

// quotedCells lists, by experiment, the source of each number with a point or comma in its README entry, in order.
var quotedCells = map[string][]cell{
	"latency": {
		{"50ms | 2 near", "p50"}, {"50ms | 2 near + observer", "p50"}, {"50ms | 2 near + far broker in the ISR", "p50"},
		{"5ms | 2 near", "mean (ms)"}, {"5ms | 2 near + observer", "mean (ms)"},
	},
	"failover": {
		{"Kafka's defaults | kill -9", "longest"}, {"Kafka's defaults | frozen leader", "longest"},
		{"recommended profile | kill -9", "longest"}, {"recommended profile | frozen leader", "longest"},
	},
	"topologies": {
		{"Kafka's defaults | 3+1, five controllers", "longest"}, {"recommended profile | 3+1, five controllers", "longest"},
	},
	"mirrormaker": {{"MirrorMaker 2", "produced"}, {"MirrorMaker 2", "found"}},
	"replication": {{"Kafka's defaults", "MB/s"}, {"four fetchers", "MB/s"}},
}

func (c cell) read(t *testing.T, page string) string {
	t.Helper()
	firstRow := func(prefix string) []string {
		return strings.Split(regexp.MustCompile(`(?m)^`+regexp.QuoteMeta(prefix)+`.*`).FindString(page), "|")
	}
	column := slices.Index(firstRow("|"), " "+c.column+" ")
	row := firstRow("| " + c.row + " |")
	require.True(t, 0 < column && column < len(row), "no cell %v", c)
	return strings.TrimSpace(row[column])
}

func TestReadmeFiguresComeFromStoredRuns(t *testing.T) {
	checked := 0
	for _, block := range regexp.MustCompile(`\n\n|\n- `).Split(readText(t, "README.md"), -1) {
		if strings.HasPrefix(block, soakLink) {
			assertQuotesSoak(t, block)
			continue
		}
		if !measurement.MatchString(block) && !experiment.MatchString(block) {
			continue
		}
		path, run := storedRun(t, block)
		assert.Contains(t, block, "]("+path+")")
		var results []string
		for _, c := range quotedCells[experiment.FindStringSubmatch(block)[1]] {
			results = append(results, c.read(t, run))
		}
		var quoted []string
		for _, figure := range result.FindAllString(block, -1) {
			quoted = append(quoted, strings.ReplaceAll(figure, ",", ""))
		}
		assert.Equal(t, results, quoted, path)
		for _, figure := range number.FindAllString(block, -1) {
			checked++
			assert.Contains(t, number.FindAllString(run, -1), strings.ReplaceAll(figure, ",", ""), path)
		}
	}
	assert.NotZero(t, checked)
}

const soakLink = "**[Soak](evidence/README.md#soak).**"

// assertQuotesSoak requires that the numbers in text are the totals of the soak on 4.1.0, and that it lost nothing.
func assertQuotesSoak(t *testing.T, text string) {
	t.Helper()
	_, soak, _ := strings.Cut(readText(t, "evidence/README.md"), "\n## Soak\n")
	total := func(column string) []string {
		return number.FindAllString(cell{"4.1.0-kraft", column}.read(t, soak), -1)
	}
	passed := total("runs passed")[0]
	runs := total("runs passed")[1]
	want := []string{
		total("minutes")[0], total("cycles")[0], total("false failovers")[0], total("longest outage")[0], runs, passed,
	}
	assert.Equal(t, want, number.FindAllString(strings.ReplaceAll(text, ",", ""), -1))
	lost := strings.Contains(readText(t, "evidence/4.1.0.md"), "| **violated** | no acknowledged record is lost |")
	assert.False(t, lost, "a run lost records")
}

// The site cannot link to evidence/, so its sections about an experiment quote the tables and settings.
func TestGuidesQuoteStoredRuns(t *testing.T) {
	quoted := regexp.MustCompile(`(?m)^(\|.*\d\.\d.*\||[a-z.]+=\S+)$`)
	for _, guide := range []string{"docs/tuning.md", "docs/topologies.md"} {
		checked := 0
		for section := range strings.SplitSeq(readText(t, guide), "\n## ") {
			for _, line := range quoted.FindAllString(section, -1) {
				checked++
				path, run := storedRun(t, section)
				assert.Regexp(t, regexp.QuoteMeta(line)+`\W`, run, path)
			}
		}
		assert.NotZero(t, checked, guide)
	}
}
