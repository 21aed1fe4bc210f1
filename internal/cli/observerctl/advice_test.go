package observerctl_test

import (
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cluster/advice"
	"observer-patch/test/framework/clitest"
)

// Package advice cannot import the commands, so this test checks that the flags it suggests really exist.
func TestSuggestedCommandLinesAreValid(t *testing.T) {
	topics := []string{"orders", "payments"}
	roleChange := advice.Targets{Brokers: []int32{4}, Racks: []string{"d"}, Topics: topics, IgnoreFile: true}
	recovery := advice.Targets{Brokers: []int32{4, 5}, Partitions: []string{"orders:0"}, Path: "incident"}
	steps := []advice.Step{
		{Kind: advice.Status},
		{Kind: advice.StatusDetails},
		{Kind: advice.Lag},
		{Kind: advice.Promote, Targets: roleChange},
		{Kind: advice.Promote, Targets: advice.Targets{Brokers: []int32{4}, DefaultOnly: true}},
		{Kind: advice.Demote, Targets: roleChange},
		{Kind: advice.SetPolicy, Targets: advice.Targets{Policy: "on", Topics: topics}},
		{Kind: advice.ResetTopics, Targets: advice.Targets{Topics: topics}},
		{Kind: advice.ResetLists, Targets: advice.Targets{Topics: topics}},
		{Kind: advice.ResetInvalid},
		{Kind: advice.Protect, Targets: advice.Targets{Brokers: []int32{4}, IgnoredTopics: topics, Observers: 2}},
		{Kind: advice.Reassign, Targets: advice.Targets{Path: "before.json"}},
		{Kind: advice.CancelReassignment, Targets: advice.Targets{Topics: topics}},
		{Kind: advice.Switchover, Targets: advice.Targets{Racks: []string{"a", "b"}, Topics: topics}},
		{Kind: advice.Elect, Targets: recovery},
		{Kind: advice.Salvage, Targets: recovery},
		{Kind: advice.WriteOff},
		{Kind: advice.Failover, Targets: advice.Targets{Racks: []string{"a", "b"}, Topics: []string{"orders"}}},
		{Kind: advice.Export, Targets: recovery},
		{Kind: advice.ExportBothSides, Targets: recovery},
	}
	connection := advice.Connection{Bootstrap: []string{"a:9092"}, CommandConfig: "client.properties", Context: "prod"}
	for _, step := range steps {
		t.Run(string(step.Kind), func(t *testing.T) {
			cmd, args, err := observerctl.Commands(clitest.Env(io.Discard, io.Discard)).Find(step.Args(connection))
			require.NoError(t, err)
			require.NoError(t, cmd.ParseFlags(args))
			assert.NoError(t, cmd.ValidateArgs(cmd.Flags().Args()))
		})
	}
}
