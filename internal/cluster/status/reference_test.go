package status

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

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
	blocks := map[restarts]string{
		noRestart: "no", otherRestarts: "other nodes", brokerRestarts: "brokers", allRestarts: "yes",
	}
	var rows []string
	for _, c := range slices.Concat(checks...) {
		rows = append(rows, fmt.Sprintf("`%s` | %s | %s", c.id, c.severity, blocks[c.blocks]))
	}
	for _, c := range restartChecks {
		blocked := allRestarts
		if c.severity == Risk {
			blocked = noRestart
		}
		rows = append(rows, fmt.Sprintf("`%s` | %s | %s", c.id, c.severity, blocks[blocked]))
	}

	const row = `(?m)^\| (\S+ \| (?:risk|note|unknown|degraded|failing) \| [a-z ]+) \|`
	assert.ElementsMatch(t, rows, findAll(t, "docs/reference/status.md", row))
}

func TestAlertsReferToFindingsThatExist(t *testing.T) {
	ids := lo.Map(slices.Concat(checks...), func(c check, _ int) string { return string(c.id) })
	for _, list := range findAll(t, "monitoring/alerts-watch.yaml", `(?m)^ +findings: (.+)`) {
		assert.Subset(t, ids, strings.Split(list, ", "))
	}
}
