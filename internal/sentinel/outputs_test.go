package sentinel

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/pipeline/bundle"
)

func TestCheckerOutputs(t *testing.T) {
	result := func(generation int, diff, jar string) bundle.LockedOutput {
		return bundle.LockedOutput{Generation: generation, Diff: diff, Jars: map[string]string{"a.jar": jar}}
	}
	locked := map[string][]bundle.LockedOutput{"4.1.0-kraft": {result(1, "d", "j")}}
	c := Checker{Steps: []Step{Outputs}, Outputs: bundle.Outputs{Targets: locked}}
	for name, x := range map[string]struct {
		checkTarget string
		got         bundle.LockedOutput
		want        Status
	}{
		"the same":             {"4.1.0-kraft", result(1, "d", "j"), Passed},
		"other jars":           {"4.1.0-kraft", result(1, "d", "k"), IntegrityFailed},
		"another diff":         {"4.1.0-kraft", result(1, "e", "k"), IntegrityFailed},
		"not locked":           {"4.1.1-kraft", result(1, "d", "j"), Skipped},
		"locked by an old one": {"4.1.0-kraft", result(2, "d", "j"), Skipped},
	} {
		var r Result
		c.run(&r, Outputs, func() (string, error) { return "", c.checkOutputs(x.checkTarget, x.got) })
		assert.Equal(t, x.want, r.Steps[0].Status, name)

		strict := Checker{Outputs: c.Outputs, RequireLocked: true}
		assert.Equal(t, x.want != Passed, statusOf(strict.checkOutputs(x.checkTarget, x.got)) == IntegrityFailed, name)
	}
}
