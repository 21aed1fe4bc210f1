package recipe

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLibraryRules(t *testing.T) {
	digest := strings.Repeat("a", 64)
	tests := []struct {
		name string
		rule string
		// want is a file, or GROUP:ARTIFACT:VERSION. It is empty if the rule is invalid.
		want, replaces, digest string
	}{
		{name: "a version for an entire group", rule: "org.a=2.20", want: "org.a::2.20"},
		{name: "a version", rule: "org.a:b=2", want: "org.a:b:2", replaces: "b"},
		{name: "a fork", rule: "org.a:b=org.c:d:2", want: "org.c:d:2", replaces: "b"},
		{name: "a file", rule: "org.a:b=2.jar", want: "2.jar", replaces: "b"},
		{
			name:   "an artifact with a digest",
			rule:   "org.a:b:2@sha256:" + strings.ToUpper(digest),
			want:   "org.a:b:2",
			digest: digest,
		},
		{name: "an empty digest is invalid", rule: "b.jar@sha256:"},
		{name: "coordinates without a group are invalid", rule: "b:2"},
		{name: "an artifact that is not a jar is invalid", rule: "org.a:b:2:pom"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			l, err := parseLibrary(test.rule)

			if test.want == "" {
				assert.Error(t, err)
				return
			}
			require.NoError(t, err)
			c := l.Coordinates
			assert.Equal(t, test.want, cmp.Or(l.File, c.Group+":"+c.Artifact+":"+c.Version))
			assert.Equal(t, test.replaces, l.Replaces)
			assert.Equal(t, test.digest, l.SHA256)
		})
	}
}

func TestImageValidatesInputsBeforeReadingBase(t *testing.T) {
	r := newSmallRelease(t)
	tests := []struct {
		name      string
		image     Image
		libraries Libraries
		want      string
	}{
		{
			name:      "an arm64 exception that includes a directory",
			libraries: Libraries{ARM64Exceptions: []string{"libs/a.jar"}},
			want:      "without its directory",
		},
		{
			name:      "a missing file whose name matches a known Maven artifact",
			libraries: Libraries{Add: []string{"slf4j-api-2.jar"}},
			want:      "org.slf4j:slf4j-api:2",
		},
		{name: "an output inside the bundle", image: Image{Out: r.bundle.Dir + "/a.tar"}, want: "inside the bundle"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := r.packager.Image(t.Context(), r.bundle, test.image, test.libraries)

			assert.ErrorContains(t, err, test.want)
		})
	}
}

func TestCoordinatesAsMavenPrintsThem(t *testing.T) {
	for text, want := range map[string]string{
		"g:a:1:jar":                 "g:a:1",
		"g:a:1:jar:linux":           "g:a:1:jar:linux",
		"g:a:1:jar:test":            "g:a:1:jar:test",
		"g:a:1:test-jar":            "g:a:1:jar:tests",
		"g:a:jar:1":                 "g:a:1",
		"g:a:jar:1:test (optional)": "g:a:1",
		"g:a:jar:1:compile":         "g:a:1",
		"g:a:bundle:1:provided":     "g:a:1",
		"g:a:jar:linux:1":           "g:a:1:jar:linux",
		"g:a:jar:test:1:test":       "g:a:1:jar:test",
		"g:old=g:a:jar:1:runtime":   "g:a:1",
		"g:a:jar":                   "",
		"g:a:jar:compile":           "",
		"g:a:pom:1:compile":         "",
		"g:a:jar:linux:1:sometimes": "",
		"g:a:jar:..:compile":        "",
	} {
		l, err := parseLibrary(text)
		if want == "" {
			assert.Error(t, err, text)
		} else if assert.NoError(t, err, text) {
			assert.Equal(t, want, l.Coordinates.String(), text)
		}
	}
}
