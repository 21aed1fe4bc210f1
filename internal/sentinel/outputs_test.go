package sentinel

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/pipeline/bundle"
)

func TestCheckerOutputs(t *testing.T) {
	locked := bundle.LockedOutput{JDK: 17, Generation: 1, Catalog: "c", Diff: "d", Jars: map[string]string{"a.jar": "j"}}
	outputs := bundle.Outputs{Targets: map[string][]bundle.LockedOutput{"4.1.0-kraft": {locked}}}
	otherJars := map[string]string{"a.jar": "k"}
	for _, tc := range []struct {
		name   string
		change func(built *bundle.LockedOutput)
		want   Status
	}{
		{name: "the same", change: func(*bundle.LockedOutput) {}, want: Passed},
		{name: "other jars", change: func(l *bundle.LockedOutput) { l.Jars = otherJars }, want: IntegrityFailed},
		{name: "same hunks, another diff", change: func(l *bundle.LockedOutput) { l.Diff = "e" }, want: IntegrityFailed},
		{name: "another JDK", change: func(l *bundle.LockedOutput) { l.JDK = 21 }, want: Skipped},
		{name: "another generation", change: func(l *bundle.LockedOutput) { l.Generation = 2 }, want: Skipped},
		{name: "a hunk for other targets changed", change: func(l *bundle.LockedOutput) { l.Catalog = "e" }, want: Passed},
		{
			name: "a hunk for other targets changed, and so did the jars",
			change: func(l *bundle.LockedOutput) {
				l.Catalog = "e"
				l.Jars = otherJars
			},
			want: IntegrityFailed,
		},
		{
			name: "a hunk for this target changed",
			change: func(l *bundle.LockedOutput) {
				l.Catalog = "e"
				l.Diff = "e"
			},
			want: Skipped,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			built := locked
			tc.change(&built)
			status := func(requireLocked bool) Status {
				c := Checker{Steps: []Step{Outputs}, Outputs: outputs, RequireLocked: requireLocked}
				var r Result
				c.run(&r, Outputs, func() (string, error) { return "", c.checkOutputs("4.1.0-kraft", built) })
				return r.Steps[0].Status
			}
			assert.Equal(t, tc.want, status(false))
			if tc.want == Skipped {
				assert.Equal(t, IntegrityFailed, status(true), "with --require-locked")
			} else {
				assert.Equal(t, tc.want, status(true), "with --require-locked")
			}
		})
	}
}
