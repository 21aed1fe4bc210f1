package textutil

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWrap(t *testing.T) {
	tests := []struct {
		name string
		// lines is the expected output at 24 columns. The test builds the input by joining these lines with spaces.
		lines []string
	}{
		{name: "between words", lines: []string{"losing nothing if their", "disks are intact"}},
		{name: "indentation", lines: []string{"  losing nothing if its", "  disk is intact"}},
		{name: "a bullet", lines: []string{"  - losing nothing if", "    their disks are"}},
		{name: "width is measured in characters, not bytes", lines: []string{"✓ rpo   no records at 12", "        noon"}},
		{name: "a command is not wrapped", lines: []string{"  observerctl failover --to west"}},
		{name: "a quoted command", lines: []string{"first run", "'observerctl salvage -v',", "then wait"}},
		{name: "a command after a word", lines: []string{"undo:", "observerctl demote 3 4"}},
		{
			name:  "an error that begins with the program name is wrapped",
			lines: []string{"observer-patch: nothing", "was changed"},
		},
		{name: "a table row is not wrapped", lines: []string{"orders-0  3  4  held by offline replicas"}},
	}
	for _, test := range tests {
		input := test.lines[0]
		for _, line := range test.lines[1:] {
			input += " " + strings.TrimSpace(line)
		}

		assert.Equal(t, strings.Join(test.lines, "\n")+"\n", Wrap(input+"\n", 24), test.name)
		assert.Equal(t, input, Wrap(input, 0), test.name)
	}
}
