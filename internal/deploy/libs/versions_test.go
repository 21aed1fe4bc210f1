package libs_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/test/framework/hosttest"
)

// The Kafka home is the directory k. hosttest.Library(coordinates, class, methods...) returns a jar with one class. A
// method "name" is declared by that class, and "pkg/Class.name" is a reference to a method of another class.

// Each case replaces version old of the library g:api with version now. want is a substring of the expected warning, or
// empty if no warning is expected.
func TestPlanWarnsAboutVersions(t *testing.T) {
	const binder = "org/slf4j/impl/StaticLoggerBinder"
	const provider = "org/slf4j/spi/SLF4JServiceProvider"
	tests := []struct {
		name     string
		old, now string
		// other is the GROUP:ARTIFACT:VERSION of a jar that is not replaced. class is the class in that jar.
		other, class string
		want         string
	}{
		{name: "versions are compared numerically", old: "1.5.6-4", now: "1.5.6-10"},
		{name: "a trailing zero is ignored", old: "2.0.0", now: "2.0"},
		{name: "a downgrade", old: "9.4.57.v20241219", now: "9.4.9.v20180320", want: "downgrade"},
		{name: "a release candidate is older than the final version", old: "2.0.0", now: "2.0.0-RC1", want: "downgrade"},
		{
			name:  "a jar of the same group stays at the old version",
			old:   "1.7",
			now:   "2.0",
			other: "g:io:1.7",
			class: "g/Io",
			want:  "other.jar",
		},
		{
			name:  "a jar of a subgroup stays at the old version",
			old:   "1.7",
			now:   "2.0",
			other: "g.ee:io:1.7",
			class: "g/Io",
			want:  "other.jar",
		},
		{
			name:  "a separately versioned jar of the same group is ignored",
			old:   "1.7",
			now:   "2.0",
			other: "g:io:3.1",
			class: "g/Io",
		},
		{name: "a jar of another group is ignored", old: "1.7", now: "2.0", other: "gg:io:1.7", class: "g/Io"},
		{
			name:  "an SLF4J 1 binding remains after an upgrade to SLF4J 2",
			old:   "1.7",
			now:   "2.0",
			other: "x:impl:2.24",
			class: binder,
			want:  "SLF4J",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			extra := []entry{jarFile(t, "k/libs/api-"+test.old+".jar", hosttest.Library("g:api:"+test.old, "g/Api"))}
			if test.other != "" {
				other := hosttest.Library(test.other, test.class)
				other["META-INF/MANIFEST.MF"] = "Implementation-Version: " + strings.Split(test.other, ":")[2] + "\n"
				extra = append(extra, jarFile(t, "k/libs/other.jar", other))
			}
			library := hosttest.Library("g:api:"+test.now, "g/Api")
			library[provider+".class"] = hosttest.Class(provider)
			replacements := jars{"api-" + test.now + ".jar": library}
			spec := specWithLibraries(t, replacements, extra...)
			if test.want == "downgrade" {
				_, err := plan(t, spec)
				require.Equal(t, errkind.Refused, errkind.Of(err))
				spec.AllowDowngrade = true
			}

			r, err := plan(t, spec)
			require.NoError(t, err)
			const fixtureWarnings = 1 // the fixture's unreadable Kafka classes always cause one warning
			if test.want == "" {
				assert.Len(t, r.Warnings, fixtureWarnings)
				return
			}
			require.Len(t, r.Warnings, fixtureWarnings+1)
			assert.Contains(t, r.Warnings[0], test.want)
		})
	}
}

func TestPlanWarnsAboutCopiesOfAReplacedLibrary(t *testing.T) {
	tests := []struct {
		name              string
		path, coordinates string
		warns             bool
	}{
		{name: "an undeclared copy on the class path", path: "k/libs/agent-1.jar", coordinates: "x:agent:1", warns: true},
		{name: "an undeclared copy elsewhere", path: "k/plugins/agent-1.jar", coordinates: "x:agent:1", warns: true},
		{name: "the old version", path: "k/plugins/codec-1.jar", coordinates: "old:codec:1", warns: true},
		{name: "a newer version", path: "k/plugins/codec-3.jar", coordinates: "new:codec:3"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			replacement := jars{"codec-2.jar": hosttest.Library("new:codec:2", "codec/Codec", "used")}
			other := jarFile(t, test.path, hosttest.Library(test.coordinates, "codec/Codec", "used"))

			p, err := plan(t, specWithLibraries(t, replacement, other))

			require.NoError(t, err)
			assert.Equal(t, test.warns, strings.Contains(strings.Join(p.Warnings, " "), test.path), p.Warnings)
		})
	}
}
