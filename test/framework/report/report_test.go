package report_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/test/framework/report"
)

func TestPageOmitsEmptyBlocksAndEscapesCells(t *testing.T) {
	results := report.NewTable("rule", "runs")
	results.Row("a | b", 3)

	var page report.Page
	page.Heading(1, "Kafka %s", "4.1.0")
	page.Text("")
	page.List()
	page.Table(report.NewTable("no rows"))
	page.Table(results)
	page.List("one", "two")

	assert.Equal(t, `# Kafka 4.1.0

| rule | runs |
| --- | ---:|
| a \| b | 3 |

- one
- two
`, page.String())
}
