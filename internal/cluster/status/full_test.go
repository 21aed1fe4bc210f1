package status_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/recovery/diagnosis"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// findAll returns the first group of each match in a file of the repository.
func findAll(t *testing.T, file, pattern string) []string {
	text, err := os.ReadFile("../../../" + file)
	require.NoError(t, err)
	matches := regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1)
	require.NotEmpty(t, matches)
	return lo.Map(matches, func(match []string, _ int) string { return match[1] })
}

func TestReferenceListsEveryFinding(t *testing.T) {
	rows := lo.Map(status.Rows(diagnosis.Extend(&kafka.Snapshot{})), func(r status.Row, _ int) string {
		return fmt.Sprintf("`%s` | %s | %s", r.ID, r.Severity, r.Blocks)
	})

	const row = `(?m)^\| (\S+ \| (?:risk|note|unknown|degraded|failing) \| [a-z ]+) \|`
	assert.ElementsMatch(t, rows, findAll(t, "docs/reference/status.md", row))
}

func TestAlertsReferToFindingsThatExist(t *testing.T) {
	rows := status.Rows(diagnosis.Extend(&kafka.Snapshot{}))
	ids := lo.Map(rows, func(r status.Row, _ int) string { return string(r.ID) })
	for _, list := range findAll(t, "monitoring/alerts-watch.yaml", `(?m)^ +findings: (.+)`) {
		assert.Subset(t, ids, strings.Split(list, ", "))
	}
}
