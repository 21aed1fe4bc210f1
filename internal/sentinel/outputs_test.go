package sentinel

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/maventest"
)

// The Outputs step compares a build with its entry in outputs.lock, and is skipped if the entry does not apply to the
// build. Catalog is the digest of all the patch's code fragments (hunks), and Diff is the digest of the diff for this
// target.
func TestCheckerOutputs(t *testing.T) {
	locked := bundle.LockedOutput{JDK: 17, Generation: 1, Catalog: "c", Diff: "d", Jars: map[string]string{"a.jar": "j"}}
	outputs := bundle.Outputs{Targets: map[string][]bundle.LockedOutput{"4.1.0-kraft-full": {locked}}}
	target := maventest.Target(t, "4.1.0")
	target.Profile = versions.Full
	otherJars := map[string]string{"a.jar": "k"}
	for _, tc := range []struct {
		name   string
		change func(built *bundle.LockedOutput)
		want   Status
	}{
		{name: "the build matches the lock", change: func(*bundle.LockedOutput) {}, want: Passed},
		{
			name:   "the same diff produced different jars",
			change: func(l *bundle.LockedOutput) { l.Jars = otherJars },
			want:   IntegrityFailed,
		},
		{
			name:   "the same hunks produced a different diff",
			change: func(l *bundle.LockedOutput) { l.Diff = "e" },
			want:   IntegrityFailed,
		},
		{name: "another JDK", change: func(l *bundle.LockedOutput) { l.JDK = 21 }, want: Skipped},
		{name: "another generation", change: func(l *bundle.LockedOutput) { l.Generation = 2 }, want: Skipped},
		{name: "an anchor changed", change: func(l *bundle.LockedOutput) { l.Catalog = "e" }, want: Passed},
		{
			name: "an anchor changed, and so did the jars",
			change: func(l *bundle.LockedOutput) {
				l.Catalog = "e"
				l.Jars = otherJars
			},
			want: IntegrityFailed,
		},
		{
			name: "a hunk changed",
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
				c.run(&r, Outputs, func() (string, error) { return "", c.checkOutputs(target, built) })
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

func TestAnOptionalTargetNeedNotBeLocked(t *testing.T) {
	target := maventest.Target(t, "3.9.2")
	target.Scala = "2.12"
	c := Checker{RequireLocked: true}

	assert.ErrorAs(t, c.checkOutputs(target, bundle.LockedOutput{JDK: 17}), new(*skipError))
}
