package recipe

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/goccy/go-yaml"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/xeipuuv/gojsonschema"

	observerpatch "observer-patch"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/versions"
)

const minimal = "kafka: 4.1.0\n"

var tarball = "tarball:\n  base: a.tgz\n  sha512: " + strings.Repeat("a", 128) + "\n"

func readText(t *testing.T, text string) (*Recipe, error) {
	t.Helper()
	matrixFile, err := fs.ReadFile(observerpatch.Data(), "versions.yaml")
	require.NoError(t, err)
	matrix, err := versions.ReadMatrix(matrixFile, "versions.yaml")
	require.NoError(t, err)

	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{DefaultFile: {Data: []byte(text)}, "a.tgz": {}, "a.jar": {}}))
	return Read(filepath.Join(dir, DefaultFile), matrix)
}

func matchesSchema(t *testing.T, text string) bool {
	t.Helper()
	document, err := yaml.YAMLToJSON([]byte(text))
	require.NoError(t, err)
	result, err := gojsonschema.Validate(gojsonschema.NewStringLoader(Schema), gojsonschema.NewBytesLoader(document))
	require.NoError(t, err)
	return result.Valid()
}

func TestRecipeHasTheDefaultsOfApply(t *testing.T) {
	tests := []struct {
		name   string
		text   string
		gradle bool
		policy upstream.Policy
	}{
		{name: "the default is to clone and run Gradle", gradle: true, policy: upstream.PreferGit},
		{name: "Gradle also builds Maven's sources", text: "source: maven", gradle: true, policy: upstream.OnlyMaven},
		{name: "without Gradle, Maven's sources are preferred", text: "gradle: false", policy: upstream.PreferMaven},
		{name: "git can be selected without Gradle", text: "gradle: false\nsource: git", policy: upstream.OnlyGit},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			recipe, err := readText(t, minimal+test.text)
			require.NoError(t, err)
			assert.Equal(t, test.gradle, recipe.Gradle)
			assert.Equal(t, test.policy, recipe.Policy())
		})
	}
}

func TestRecipeAcceptsDockerSpellings(t *testing.T) {
	digest := "@sha256:" + strings.Repeat("a", 64)
	for _, base := range []string{"apache/kafka:4.1.0", "kafka" + digest, "apache/kafka:4.1.0" + digest} {
		text := minimal + "image: {base: '" + base + "', out: b, platforms: [all, 'ARM64, linux/x86_64']}"
		_, err := readText(t, text)
		assert.NoError(t, err)
		assert.True(t, matchesSchema(t, text))
		assert.True(t, IsArtifact(base))
	}
	assert.False(t, IsArtifact("dist/4.1.0-kraft-minimal"), "a missing bundle is not an image on Docker Hub")

	for _, push := range []string{"team/kafka:1", "registry.example/kafka:1" + digest} {
		_, err := readText(t, minimal+"image: {base: a.tgz, push: '"+push+"'}")
		assert.Error(t, err, push)
	}
}

func TestAddedLibrariesAreLocked(t *testing.T) {
	recipe, err := readText(t, minimal+"add-libraries: [a.jar, 'g:agent:1']\nimage: {base: a.tgz, out: b.tar}")
	require.NoError(t, err)
	assert.Equal(t, []string{recipe.locate("a.jar"), "g:agent:1"}, recipe.Add)
	assert.Equal(t, digestOf(nil), recipe.digests["add-libraries[0]"], "a file is an input")

	agent := bundle.Resource{URI: "pkg:maven/g/agent@1", Digest: map[string]string{"sha256": "ab"}}
	run := releaseRun{Project: &Project{Recipe: recipe}}
	pins := run.pinLibraries(libs.Report{Replacements: []bundle.Replacement{{New: agent}}})
	assert.Equal(t, map[string]string{agent.URI: "sha256:ab"}, pins.Artifacts)
}

func TestErrorsIncludeLineNumber(t *testing.T) {
	tests := []struct {
		name string
		text string
		line int
		key  string
		// schema is set if the JSON schema also detects the mistake.
		schema bool
	}{
		{name: "an empty file", line: 1},
		{name: "an alias without an anchor", text: minimal + "supplier: *name", line: 2, key: "supplier"},
		{
			name: "an unquoted comma",
			text: minimal + "image: {base: a.tgz, out: b.tar, labels: {vendor: Example, Inc}}",
			line: 2,
			key:  "image.labels.Inc",
		},
		{name: "a version range instead of an exact version", text: "\nkafka: 4.1", line: 2, key: "kafka", schema: true},
		{name: "a repeated key", text: minimal + minimal, line: 2},
		{name: "a second document would be ignored", text: minimal + "---\n" + minimal, line: 1},
		{name: "a signing key in the recipe", text: minimal + "sign: key", line: 2, key: "sign", schema: true},
		{name: "a nested typo", text: minimal + "image:\n  bse: x", line: 3, key: "image.bse", schema: true},
		{name: "an empty value", text: minimal + "advisories:", line: 2, key: "advisories", schema: true},
		{name: "a misspelled value", text: minimal + "advisories: eror", line: 2, key: "advisories", schema: true},
		{name: "a mode that the Kafka version lacks", text: minimal + "mode: zk", line: 2, key: "mode"},
		{name: "an unknown profile", text: minimal + "profile: small", line: 2, key: "profile", schema: true},
		{name: "more than one profile", text: minimal + "profile: all", line: 2, key: "profile", schema: true},
		{name: "a scalar for a list", text: minimal + "patches: a", line: 2, key: "patches", schema: true},
		{name: "a missing file", text: minimal + "patches:\n- file: a.tgz\n- file: b", line: 4, key: "patches[1].file"},
		{name: "no destination", text: minimal + "image: {base: a.tgz}", line: 2, key: "image", schema: true},
		{name: "libraries without an image or tarball", text: minimal + "libraries: {a: 1}", line: 2, key: "libraries"},
		{name: "an output that overwrites its input", text: minimal + tarball + "  out: a.tgz", line: 5, key: "tarball.out"},
		{name: "no checksum", text: minimal + "tarball: {base: a.tgz}", line: 2, key: "tarball.sha512"},
		{
			name: "a file name instead of a checksum",
			text: minimal + "tarball: {base: a, sha512: a.tgz}",
			line: 2,
			key:  "tarball.sha512",
		},
		{name: "an unsupported Kafka version", text: "kafka: 2.8.0", line: 1, key: "kafka"},
		{name: "an unknown source", text: minimal + "source: svn", line: 2, key: "source", schema: true},
		{name: "a word for a boolean", text: minimal + "gradle: never", line: 2, key: "gradle", schema: true},
		{
			name: "a fix without an ID",
			text: minimal + "patches: [{file: a.tgz, fixes: [all]}]",
			line: 2,
			key:  "patches[0].fixes[0]",
		},
		{
			name: "an upstream value that is not a digest",
			text: minimal + "upstream: a\nsource: git",
			line: 2,
			key:  "upstream",
		},
		{name: "an upstream digest without a source", text: minimal + "upstream: " + digestOf(nil), line: 2, key: "upstream"},
		{name: "an image without a base", text: minimal + "image: {out: b.tar}", line: 2, key: "image.base"},
		{name: "a tarball without a base", text: minimal + "tarball: {out: b.tgz}", line: 2, key: "tarball.base"},
		{
			name: "an image checksum without a tarball",
			text: minimal + "image: {base: a.tgz, out: b, sha512: a}",
			line: 2,
			key:  "image.sha512",
		},
		{
			name: "an image tarball without a checksum",
			text: minimal + "image: {base: a.tgz, out: b, tarball: a.tgz}",
			line: 2,
			key:  "image.sha512",
		},
		{name: "an invalid image reference", text: minimal + "image: {base: a.tgz, push: A B}", line: 2, key: "image.push"},
		{
			name: "an unknown platform",
			text: minimal + "image: {base: a.tgz, out: b, platforms: [graviton]}",
			line: 2,
			key:  "image.platforms[0]",
		},
		{
			name: "an output inside the directory of the jars",
			text: minimal + tarball + "  out: dist/observer-patch/b",
			line: 5,
			key:  "tarball.out",
		},
		{
			name: "two outputs in one file",
			text: minimal + tarball + "  out: b\nimage: {base: a.tgz, out: b}",
			line: 5,
			key:  "tarball.out",
		},
		{
			name: "an output that overwrites the recipe",
			text: minimal + "image: {base: a.tgz, out: observer-patch.yaml}",
			line: 2,
			key:  "image.out",
		},
		{
			name: "an output that overwrites the lock",
			text: minimal + "image: {base: a.tgz, out: observer-patch.lock}",
			line: 2,
			key:  "image.out",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := readText(t, test.text)

			var mistake *Error
			require.ErrorAs(t, err, &mistake)
			assert.Equal(t, errkind.Invalid, errkind.Of(err))
			assert.Equal(t, test.line, mistake.Line, err)
			assert.Equal(t, test.key, mistake.Key, err)
			if test.schema {
				assert.False(t, matchesSchema(t, test.text))
			}
		})
	}
}

func TestVersionsStayAsWrittenAndPathsFollowTheRecipe(t *testing.T) {
	text := minimal + tarball + "scala: 2.13\nlibraries:\n  org.b:c: a.jar\n  org.a: 2.20 # a family\n"
	r, err := readText(t, text)
	require.NoError(t, err)

	assert.Equal(t, LibraryRules{"org.a=2.20", "org.b:c=" + r.locate("a.jar")}, r.Replace)
	assert.FileExists(t, r.Tarball.Base)
	assert.True(t, matchesSchema(t, text))
}

type schemaNode struct {
	Type       any
	Properties map[string]schemaNode
	Items      *schemaNode
}

func TestSchemaDescribesTheGoType(t *testing.T) {
	var root schemaNode
	require.NoError(t, json.Unmarshal([]byte(Schema), &root))
	compareSchema(t, "", root, reflect.TypeFor[Recipe]())

	example, err := os.ReadFile("../../examples/graviton/" + DefaultFile)
	require.NoError(t, err)
	assert.True(t, matchesSchema(t, string(example)))
}

func TestTheExampleHasThePresentExporterRules(t *testing.T) {
	assert.Equal(t, lo.Must(os.ReadFile("../../monitoring/jmx-exporter.yaml")),
		lo.Must(os.ReadFile("../../examples/graviton/jmx-exporter.yaml")))
}

func compareSchema(t *testing.T, key string, node schemaNode, goType reflect.Type) {
	switch kind := goType.Kind(); {
	case goType == reflect.TypeFor[LibraryRules]() || kind == reflect.Map:
		assert.Equal(t, "object", node.Type, key)
	case kind == reflect.Pointer:
		compareSchema(t, key, node, goType.Elem())
	case kind == reflect.Slice:
		require.NotNil(t, node.Items, key)
		compareSchema(t, key, *node.Items, goType.Elem())
	case kind == reflect.Struct:
		fields := fieldsOf(goType)
		require.ElementsMatch(t, lo.Keys(fields), lo.Keys(node.Properties), key)
		for name, field := range fields {
			compareSchema(t, subkey(key, name), node.Properties[name], field.Type)
		}
	case kind == reflect.Bool:
		assert.Equal(t, "boolean", node.Type, key)
	default:
		assert.Contains(t, node.Type, "string", key)
	}
}

func TestProfileSelectsTheJars(t *testing.T) {
	r, err := readText(t, minimal+"profile: minimal")
	require.NoError(t, err)
	assert.Equal(t, "4.1.0-kraft-minimal", r.target.String())
}
