package lab

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/lab/scenario"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/release"
)

func TestJarsAge(t *testing.T) {
	jars := map[string]string{"kafka.jar": "aa"}
	outputs := bundle.Outputs{Targets: map[string][]bundle.LockedOutput{
		"3.9.2-both":  {{JDK: 17}, {JDK: 21, Jars: jars}},
		"3.9.2-kraft": {{JDK: 17}},
		"4.1.0-kraft": {{JDK: 17, Jars: map[string]string{"kafka.jar": "bb"}}},
	}}
	for version, want := range map[string]string{"3.9.2": "current", "4.1.0": "old", "4.3.1": "not locked"} {
		p := scenario.Plan{Release: version, Mode: release.KRaft, Jars: jars}
		require.Equal(t, "generation 1", jarsAge(outputs, p), version)
		p.Generation = release.Generation
		require.Equal(t, want, jarsAge(outputs, p), version)
	}
}
