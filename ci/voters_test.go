package ci

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestVotersAre(t *testing.T) {
	const voter = `{"id": 101, "directoryId": "a102b103", "endpoints": ["CONTROLLER://127.0.0.1:24101"]}`
	for voters, want := range map[string]bool{
		voter + `, {"id": 103}, {"id": 102}`: true,
		voter:                                false,
		"101,102,103":                        true,
		"101,102,104":                        false,
		"101,102,103,104":                    false,
		"":                                   false,
	} {
		cmd := exec.CommandContext(t.Context(), "./voters-are", "101", "102", "103")
		cmd.Stdin = strings.NewReader("CurrentVoters:  [" + voters + "]\nCurrentObservers:  [102,103]\n")
		assert.Equal(t, want, cmd.Run() == nil, voters)
	}
}
