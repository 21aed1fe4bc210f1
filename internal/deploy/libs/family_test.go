package libs_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework/hosttest"
)

// A family rule upgrades the jars of a Maven group and its subgroups to one version. The base image contains io 12.1,
// servlet 12.3 and the separately versioned spec 5.0. want lists the upgraded artifacts, and obsolete is whether the
// rule is reported as no longer needed.
func TestFamilies(t *testing.T) {
	tests := []struct {
		name     string
		family   libs.Family
		want     []string
		obsolete bool
		kind     errkind.Kind
	}{
		{
			name:   "all older jars are upgraded",
			family: libs.Family{Group: "web", Version: "12.5"},
			want:   []string{"io", "servlet"},
		},
		{name: "a newer jar is left alone", family: libs.Family{Group: "web", Version: "12.2"}, want: []string{"io"}},
		{name: "the next major version", family: libs.Family{Group: "web", Version: "13.0"}, want: []string{"io", "servlet"}},
		{name: "the rule is obsolete if no jar is older", family: libs.Family{Group: "web", Version: "12.0"}, obsolete: true},
		{name: "a misspelled group", family: libs.Family{Group: "we", Version: "12.5"}, kind: errkind.Refused},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			spec := specWithLibraries(t, nil,
				jarFile(t, "k/libs/io-12.1.jar", hosttest.Library("web:io:12.1", "web/io")),
				jarFile(t, "k/libs/servlet-12.3.jar", hosttest.Library("web.ee:servlet:12.3", "web/servlet")),
				jarFile(t, "k/libs/spec-5.0.jar", hosttest.Library("web.toolchain:spec:5.0", "web/spec")))
			spec.Families = []libs.Family{test.family}

			var downloaded []string
			spec.Download = func(_ context.Context, wanted []bundle.Coordinates) (map[bundle.Coordinates]string, error) {
				files := map[bundle.Coordinates]string{}
				for _, c := range wanted {
					downloaded = append(downloaded, c.Artifact)
					files[c] = jarFile(t, c.File(), hosttest.Library(c.String(), "web/"+c.Artifact)).file
				}
				return files, nil
			}
			spec.Licenses = func(context.Context, bundle.Coordinates) ([]string, error) { return nil, nil }

			r, err := plan(t, spec)
			require.Equal(t, test.kind, errkind.Of(err), err)
			assert.Equal(t, test.want, downloaded)
			if err == nil {
				assert.Len(t, r.Replacements, len(test.want))
				assert.Equal(t, test.obsolete, len(r.Obsolete) > 0)
			}
		})
	}
}

func TestAPinWithinAnUpgradedGroupIsNotObsolete(t *testing.T) {
	pinned := hosttest.Library("web.ee:servlet:12.1", "web/servlet")
	for name, pin := range map[string]func(*planSpec){
		"an artifact": func(spec *planSpec) {
			spec.Libraries = []libs.Library{{File: jarFile(t, "servlet-12.1.jar", pinned).file, Rule: "pin"}}
		},
		"a subgroup": func(spec *planSpec) {
			spec.Families = append(spec.Families, libs.Family{Rule: "pin", Group: "web.ee", Version: "12.1"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			spec := specWithLibraries(t, nil, jarFile(t, "k/libs/servlet-12.1.jar", pinned),
				jarFile(t, "k/libs/io-12.1.jar", hosttest.Library("web:io:12.1", "web/io")))
			spec.Licenses = func(context.Context, bundle.Coordinates) ([]string, error) { return nil, nil }
			spec.Download = func(_ context.Context, wanted []bundle.Coordinates) (map[bundle.Coordinates]string, error) {
				upgrade := jarFile(t, "io-12.5.jar", hosttest.Library("web:io:12.5", "web/io"))
				return map[bundle.Coordinates]string{wanted[0]: upgrade.file}, nil
			}
			pin(&spec)
			alone, err := plan(t, spec)
			require.NoError(t, err)
			assert.Equal(t, []string{"pin"}, alone.Obsolete)

			spec.Families = append(spec.Families, libs.Family{Rule: "upgrade", Group: "web", Version: "12.5"})
			withUpgrade, err := plan(t, spec)
			require.NoError(t, err)
			assert.Empty(t, withUpgrade.Obsolete)
		})
	}
}

// Fulfills reports whether the jars that are present have at least the version that a rule requires. A rule without an
// artifact applies to the entire group.
func TestFulfills(t *testing.T) {
	present := []bundle.Coordinates{
		{Group: "web", Artifact: "io", Version: "12.1"},
		{Group: "web", Artifact: "servlet", Version: "12.10"},
	}
	tests := []struct {
		name              string
		artifact, version string
		want              bool
	}{
		{name: "the jar is newer than required", artifact: "servlet", version: "12.9", want: true},
		{name: "the jar is older than required", artifact: "io", version: "12.9"},
		{name: "the versions cannot be compared", artifact: "io", version: "nightly"},
		{name: "an absent artifact", artifact: "client", version: "1"},
		{name: "every jar of the group is new enough", version: "12.1", want: true},
		{name: "one jar of the group is too old", version: "12.9"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			rule := bundle.Coordinates{Group: "web", Artifact: test.artifact, Version: test.version}

			assert.Equal(t, test.want, libs.Fulfills(present, rule))
		})
	}
}
