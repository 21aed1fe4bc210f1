package bundle

import (
	"encoding/json"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// licensedPOM returns the entries that Maven adds to a jar for the artifact g:NAME:1.
func licensedPOM(name, license string) entryMap {
	dir := "META-INF/maven/g/" + name
	return entryMap{
		dir + "/pom.properties": "groupId=g\nversion=1\nartifactId=" + name,
		dir + "/pom.xml":        "<project><licenses><license><name>" + license + "</name></license></licenses></project>",
	}
}

func TestDeclaredLicenses(t *testing.T) {
	header := func(value string) entryMap {
		return entryMap{"META-INF/MANIFEST.MF": "Manifest-Version: 1.0\r\nBundle-License: " + value + "\r\n"}
	}
	tests := []struct {
		name    string
		entries entryMap
		want    []string
	}{
		{name: "the jar declares no license"},
		{
			name:    "the POM takes precedence over the manifest",
			entries: lo.Assign(licensedPOM("a", "MIT"), header("X")),
			want:    []string{"MIT"},
		},
		{
			name:    "an unresolved property in the POM is ignored",
			entries: lo.Assign(licensedPOM("a", "${l}"), header("X")),
			want:    []string{"X"},
		},
		{
			name:    "licenses with only a URL",
			entries: licensedPOM("a", "MIT</name></license><license><url>http://a</url><name>"),
			want:    []string{"MIT", "http://a"},
		},
		{
			name:    "a property with a URL",
			entries: licensedPOM("a", "MIT</name></license><license><url>http://a</url><name>${l}"),
			want:    []string{"MIT", "http://a"},
		},
		{name: "a malformed POM", entries: licensedPOM("a", "<")},
		{name: "the POM of a shaded library", entries: licensedPOM("b", "MIT")},
		{name: "folded URLs", entries: header("http://a, htt\r\n p://b, http://a"), want: []string{"http://a", "http://b"}},
		{name: "attributes", entries: header(`"A, 2";link="http://a,b",MIT;link=x`), want: []string{"A, 2", "MIT"}},
		{name: "free text", entries: header("A License, Version 2"), want: []string{"A License, Version 2"}},
		{name: "a license that is stated elsewhere", entries: header("<<EXTERNAL>>")},
		{
			name:    "a per-entry section of the manifest is ignored",
			entries: entryMap{"META-INF/MANIFEST.MF": "A: b\n\nName: c\nBundle-License: X\n"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			l := Library{Path: "libs/a-1.jar"}
			require.NoError(t, Catalog{}.Identify(&l, test.entries))
			assert.ElementsMatch(t, test.want, l.Licenses)
		})
	}
}

// This project has a manually reviewed license for the Maven group org.slf4j (MIT). If an unknown jar of that group
// declares a different license, the SBOM must use the jar's declaration.
func TestReviewOfAGroupDoesNotOverruleAnotherJar(t *testing.T) {
	bridge := jarCoordinates("org.slf4j", "jcl-over-slf4j", "1")
	declared := []string{"Apache License"}
	quoted := &cdx.Licenses{{License: &cdx.License{Name: declared[0]}}}
	tests := []struct {
		name string
		jar  Library
		want *cdx.Licenses
	}{
		{name: "a plugin's jar", jar: Library{Coordinates: bridge, Evidence: "file-name", Licenses: declared}, want: quoted},
		{
			name: "a shaded library",
			jar:  Library{Embedded: []Coordinates{bridge}, EmbeddedLicenses: map[Coordinates][]string{bridge: declared}},
			want: quoted,
		},
		{
			name: "a jar that declares nothing",
			jar:  Library{Coordinates: jarCoordinates("org.slf4j", "slf4j-api", "1"), Evidence: "file-name"},
			want: &cdx.Licenses{{Expression: "MIT"}},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			b := Bundle{Files: map[string][]byte{SBOMFile: []byte("{}")}}
			text, _, err := b.DistributionSBOM(Distribution{Jars: []Library{test.jar}})
			require.NoError(t, err)
			var bom cdx.BOM
			require.NoError(t, json.Unmarshal(text, &bom))
			components := *bom.Components
			assert.Equal(t, test.want, components[len(components)-1].Licenses)
		})
	}
}

func TestDistributionSBOMQuotesDeclaredLicenses(t *testing.T) {
	declaring := Library{Path: "a-1.jar"}
	entries := lo.Assign(licensedPOM("a", "A"), licensedPOM("b", "B"), licensedPOM("c", ""))
	require.NoError(t, Catalog{}.Identify(&declaring, entries))
	reviewed := Library{
		Path:        "slf4j-api-1.jar",
		Coordinates: jarCoordinates("org.slf4j", "slf4j-api", "1"),
		Evidence:    "digest",
		Licenses:    []string{"The MIT License"},
	}
	b := Bundle{Files: map[string][]byte{SBOMFile: []byte("{}")}}
	text, unlicensed, err := b.DistributionSBOM(Distribution{Jars: []Library{declaring, reviewed, {Path: "x.jar"}}})
	require.NoError(t, err)

	var bom cdx.BOM
	require.NoError(t, json.Unmarshal(text, &bom))
	listed := lo.KeyBy(*bom.Components, func(c cdx.Component) string { return c.Name })
	assert.Equal(t, &cdx.Licenses{{License: &cdx.License{Name: "A"}}}, listed["a"].Licenses)
	assert.Equal(t, &cdx.Licenses{{License: &cdx.License{Name: "B"}}}, listed["b"].Licenses)
	assert.Equal(t, &cdx.Licenses{{Expression: "MIT"}}, listed["slf4j-api"].Licenses)
	assert.Equal(t, []string{"a-1.jar#pkg:maven/g/c@1", "x.jar"}, unlicensed)
}
