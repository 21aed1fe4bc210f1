package recipe

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/hosttest"
)

func TestLicensesOfDownloadedLibraries(t *testing.T) {
	const (
		parent   = "<parent><groupId>g</groupId><artifactId>parent</artifactId><version>1</version></parent>"
		root     = "<parent><groupId>g</groupId><artifactId>root</artifactId><version>1</version></parent>"
		licensed = "<licenses><license><name>Example</name></license></licenses>"
	)
	add := func(rule string) Libraries { return Libraries{Add: []string{rule}} }
	replace := func(rule string) Libraries { return Libraries{Replace: LibraryRules{rule}} }
	named := func(name string) *cdx.Licenses { return &cdx.Licenses{{License: &cdx.License{Name: name}}} }
	tests := []struct {
		name  string
		rules Libraries
		// jar is the library in the Maven repository, and pom the content of its POM. An empty pom is not published.
		jar, pom, manifest string
		pinned             bool
		want               *cdx.Licenses
		err                string
	}{
		{name: "a grandparent's license", rules: add("g:a:2"), jar: "g:a:2", pom: parent, want: named("Example")},
		{name: "a replacement", rules: replace("g:old:2"), jar: "g:old:2", pom: parent, want: named("Example")},
		{name: "a member of a group", rules: replace("g=2"), jar: "g:old:2", pom: parent, want: named("Example")},
		{name: "a classifier", rules: add("g:a:2:jar:all"), jar: "g:a:2:jar:all", pom: parent, want: named("Example")},
		{
			name:  "the review of a group does not cover a jar that Kafka does not ship",
			rules: add("org.slf4j:a:2"), jar: "org.slf4j:a:2", pom: licensed,
			want: named("Example"),
		},
		{
			name:  "a reviewed jar needs no POM",
			rules: add("org.slf4j:a:2"), jar: "org.slf4j:a:2", pinned: true,
			want: &cdx.Licenses{{Expression: "MIT"}},
		},
		{
			name:  "the POM takes precedence over the manifest",
			rules: add("g:a:2"), jar: "g:a:2", pom: parent, manifest: "Bundle-License: Other\n",
			want: named("Example"),
		},
		{
			name:  "only the manifest declares a license",
			rules: add("g:a:2"), jar: "g:a:2", pom: "<name/>", manifest: "Bundle-License: Other\n",
			want: named("Other"),
		},
		{name: "a library without a license is reported", rules: add("g:a:2"), jar: "g:a:2", pom: "<name/>"},
		{name: "a missing POM is an error", rules: add("g:a:2"), jar: "g:a:2", err: "a-2.pom"},
		{name: "a missing POM of a member of a group is an error", rules: replace("g=2"), jar: "g:old:2", err: "old-2.pom"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c, err := versions.ParseCoordinates(test.jar)
			require.NoError(t, err)
			library := jarWith(t, hosttest.Library(test.jar, "lib/"+c.Artifact), "META-INF/MANIFEST.MF", test.manifest)
			project := func(text string) *fstest.MapFile {
				return &fstest.MapFile{Data: []byte("<project>" + text + "</project>")}
			}
			files := fstest.MapFS{
				c.Path():                  library,
				"g/parent/1/parent-1.pom": project(root),
				"g/root/1/root-1.pom":     project(licensed),
			}
			if test.pom != "" {
				pom := versions.Coordinates{Group: c.Group, Artifact: c.Artifact, Version: c.Version, Extension: "pom"}
				files[pom.Path()] = project(test.pom)
			}
			repository := t.TempDir()
			require.NoError(t, os.CopyFS(repository, files))
			t.Setenv("MAVEN_OPTS", "-Dmaven.repo.local="+repository)
			t.Setenv(cache.Variable, t.TempDir())

			r := newSmallRelease(t).with(t, fstest.MapFS{
				"k/libs/old-1.jar": jarWith(t, hosttest.Library("g:old:1", "lib/old"), "README", ""),
			})
			if test.pinned {
				sum := fmt.Sprintf("%x", sha256.Sum256(library.Data))
				r.packager.Upstream.Lock.Digests[c] = versions.Digest{SHA256: sum, Size: int64(len(library.Data))}
			}
			tarball := Tarball{Base: r.tarball(), Out: filepath.Join(t.TempDir(), "out.tgz")}

			result, err := r.packager.Tarball(t.Context(), r.bundle, tarball, test.rules)

			if test.err != "" {
				require.ErrorContains(t, err, test.err)
				assert.NotContains(t, err.Error(), "\n")
				assert.NoFileExists(t, tarball.Out)
				return
			}
			require.NoError(t, err)
			text, err := exec.Command("tar", "-xzOf", tarball.Out, "k/observer-patch/"+bundle.SBOMFile).Output()
			require.NoError(t, err)
			var bom cdx.BOM
			require.NoError(t, json.Unmarshal(text, &bom))
			ref := "k/libs/" + c.File()
			component, found := lo.Find(*bom.Components, func(c cdx.Component) bool { return c.BOMRef == ref })
			require.True(t, found)
			assert.Equal(t, test.want, component.Licenses)
			assert.Equal(t, test.want == nil, slices.Contains(result.Unlicensed, ref))
		})
	}
}
