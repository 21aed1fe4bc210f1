package bundle

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	slsa "github.com/in-toto/attestation/go/predicates/provenance/v1"
	intoto "github.com/in-toto/attestation/go/v1"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/xeipuuv/gojsonschema"
	"google.golang.org/protobuf/encoding/protojson"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/purltest"
)

// cycloneDX loads the CycloneDX 1.6 JSON schema that ships with cyclonedx-go.
func cycloneDX(t *testing.T) *gojsonschema.Schema {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}",
		"github.com/CycloneDX/cyclonedx-go").Output()
	require.NoError(t, err)
	read := func(name string) gojsonschema.JSONLoader {
		text, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(out)), "schema", name))
		require.NoError(t, err)
		return gojsonschema.NewBytesLoader(text)
	}
	const base = "http://cyclonedx.org/schema/"
	loader := gojsonschema.NewSchemaLoader()
	require.NoError(t, loader.AddSchema(base+"spdx.schema.json", read("spdx.schema.json")))
	require.NoError(t, loader.AddSchema(base+"jsf-0.82.schema.json", read("jsf-0.82.schemax.json")))
	schema, err := loader.Compile(read("bom-1.6.schema.json"))
	require.NoError(t, err)
	return schema
}

// statementSchema follows in-toto Attestation Framework v1 and SLSA Provenance v1, which publish no JSON schema.
// Unlike in-toto's validators, it also checks the syntax of URIs.
const statementSchema = `{
  "definitions": {
    "uri": {"type": "string", "pattern": "^[a-z][a-z0-9+.-]*:."},
    "digests": {"type": "object", "minProperties": 1,
      "additionalProperties": {"type": "string", "pattern": "^[0-9a-f]+$"},
      "properties": {"sha256": {"type": "string", "pattern": "^[0-9a-f]{64}$"}}},
    "resource": {"type": "object", "additionalProperties": false,
      "anyOf": [{"required": ["uri"]}, {"required": ["digest"]}, {"required": ["content"]}],
      "properties": {"name": {"type": "string"}, "uri": {"$ref": "#/definitions/uri"},
        "digest": {"$ref": "#/definitions/digests"},
        "content": {"type": "string"}, "downloadLocation": {"$ref": "#/definitions/uri"},
          "mediaType": {"type": "string"}, "annotations": {"type": "object"}}}
  },
  "type": "object", "additionalProperties": false, "required": ["_type", "subject", "predicateType", "predicate"],
  "properties": {
    "_type": {"const": "https://in-toto.io/Statement/v1"},
    "predicateType": {"const": "https://slsa.dev/provenance/v1"},
    "subject": {"type": "array", "minItems": 1,
      "items": {"allOf": [{"$ref": "#/definitions/resource"}, {"required": ["digest", "name"]}]}},
    "predicate": {"type": "object", "additionalProperties": false, "required": ["buildDefinition", "runDetails"],
      "properties": {
        "buildDefinition": {"type": "object", "additionalProperties": false,
          "required": ["buildType", "externalParameters"],
          "properties": {"buildType": {"$ref": "#/definitions/uri"}, "externalParameters": {"type": "object"},
            "internalParameters": {"type": "object"},
            "resolvedDependencies": {"type": "array", "items": {"$ref": "#/definitions/resource"}}}},
        "runDetails": {"type": "object", "additionalProperties": false, "required": ["builder"],
          "properties": {
            "builder": {"type": "object", "additionalProperties": false, "required": ["id"],
              "properties": {"id": {"$ref": "#/definitions/uri"}, "version": {"type": "object"},
                "builderDependencies": {"type": "array"}}},
            "metadata": {"type": "object"},
              "byproducts": {"type": "array", "items": {"$ref": "#/definitions/resource"}}}}
      }}
  }
}`

func statements(t *testing.T) *gojsonschema.Schema {
	t.Helper()
	schema, err := gojsonschema.NewSchema(gojsonschema.NewStringLoader(statementSchema))
	require.NoError(t, err)
	return schema
}

func schemaErrors(t *testing.T, schema *gojsonschema.Schema, text []byte) []string {
	t.Helper()
	result, err := schema.Validate(gojsonschema.NewBytesLoader(text))
	require.NoError(t, err)
	list := []string{}
	for _, e := range result.Errors() {
		list = append(list, e.String())
	}
	return list
}

// Each document is validated against its schema, or by the tool that consumes it. Corrupted copies must fail.
func TestDocumentsMatchSchemas(t *testing.T) {
	parts := cycloneDX(t)
	provenance := statements(t)
	fx := newFixture(t, t.TempDir())
	keys := t.TempDir()
	key := filepath.Join(keys, "key")
	run(t, "", "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
	pub, err := os.ReadFile(key + ".pub")
	require.NoError(t, err)
	allowed := filepath.Join(keys, "allowed")
	require.NoError(t, os.WriteFile(allowed, append([]byte("release "), pub...), 0o644))
	for name, custom := range map[string]bool{"observer patch": false, "custom patch": true} {
		t.Run(name, func(t *testing.T) {
			s := fx.spec("one")
			s.CustomPatch = custom
			dir := filepath.Join(t.TempDir(), "x")
			rendered, err := render(t.Context(), s)
			require.NoError(t, err)
			require.NoError(t, Write(t.Context(), dir, rendered, key))
			files := readBundle(t, dir)
			assert.Empty(t, schemaErrors(t, parts, []byte(files[SBOMFile])))
			assert.Empty(t, schemaErrors(t, provenance, []byte(files[ProvenanceFile])))
			purltest.RequireCanonical(t, rendered[SBOMFile])
			purltest.RequireCanonical(t, rendered[ProvenanceFile])
			for _, damage := range [][3]string{
				{SBOMFile, `"SHA-256"`, `"SHA-255"`}, {SBOMFile, `"Apache-2.0"`, `7`}, {SBOMFile, `"specVersion"`, `"spec"`},
				{ProvenanceFile, `"_type"`, `"type"`}, {ProvenanceFile, `"buildType": "urn:`, `"buildType": " urn:`},
				{ProvenanceFile, `"digest"`, `"digests"`}, {ProvenanceFile, `"id"`, `"name"`},
			} {
				schema := map[string]*gojsonschema.Schema{SBOMFile: parts, ProvenanceFile: provenance}[damage[0]]
				require.Contains(t, files[damage[0]], damage[1])
				assert.NotEmpty(t, schemaErrors(t, schema, []byte(strings.Replace(files[damage[0]], damage[1], damage[2], 1))),
					"%v", damage)
			}

			// SHA256SUMS covers every file except itself and its signature.
			listed := strings.Count(run(t, dir, "sha256sum", "--strict", "-c", SumsFile), ": OK\n")
			assert.Equal(t, len(files)-2, listed)
			verify := exec.CommandContext(t.Context(), "ssh-keygen", "-Y", "verify", "-f", allowed, "-I", "release", "-n",
				"observer-patch", "-s", filepath.Join(dir, SignatureFile))
			verify.Stdin = strings.NewReader(files[SumsFile])
			out, err := verify.CombinedOutput()
			require.NoError(t, err, "%s", out)
			assert.Contains(t, string(out), "Good")

			// Only upstream's LICENSE and NOTICE may use the trademark.
			for file, text := range files {
				assert.NotContains(t, file, "apache")
				if file != LicenseFile && file != NoticeFile && filepath.Ext(file) != ".jar" {
					assert.NotContains(t, withoutTitle(text), "apache kafka", file)
				}
			}
			_, ours, found := strings.Cut(files[NoticeFile], "\n----\n")
			assert.True(t, found)
			assert.NotContains(t, withoutTitle(ours), "apache kafka")
		})
	}
}

func run(t *testing.T, dir string, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	var out bytes.Buffer
	cmd.Dir = dir
	cmd.Stdout = &out
	cmd.Stderr = &out
	require.NoError(t, cmd.Run(), "%s", &out)
	return out.String()
}

// Every file that the patch adds to upstream's tree must have a copyright and license header.
func TestOurFilesHaveALicenseHeader(t *testing.T) {
	count := 0
	require.NoError(t,
		filepath.WalkDir(filepath.Join("..", "..", "..", "patches"), func(path string, d os.DirEntry, err error) error {
			if err != nil || d.IsDir() || d.Name() == "README.md" || d.Name() == "series.yaml" {
				return err
			}
			text, err := os.ReadFile(path)
			head, _, _ := strings.Cut(string(text), "\n")
			assert.Equal(t,
				"// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0", head, path)
			count++
			return err
		}))
	assert.Positive(t, count)
}

// validateInToto checks a statement and its SLSA predicate with the reference implementation.
func validateInToto(text string) error {
	var statement intoto.Statement
	if err := protojson.Unmarshal([]byte(text), &statement); err != nil {
		return err
	}
	predicate, err := protojson.Marshal(statement.GetPredicate())
	if err != nil {
		return err
	}
	var provenance slsa.Provenance
	if err := protojson.Unmarshal(predicate, &provenance); err != nil {
		return err
	}
	return errors.Join(statement.Validate(), provenance.Validate())
}

func TestProvenanceIsValidInToto(t *testing.T) {
	files, err := render(t.Context(), newFixture(t, t.TempDir()).spec("one"))
	require.NoError(t, err)
	text := string(files[ProvenanceFile])
	require.NoError(t, validateInToto(text))
	for old, corrupt := range map[string]string{
		"Statement/v1": "Statement/v9",
		`"sha256": "`:  `"sha256": "00`,
		`"runDetails"`: `"details"`,
		overlayType:    "",
	} {
		assert.Error(t, validateInToto(strings.Replace(text, old, corrupt, 1)), old)
	}
}

func TestPackageURL(t *testing.T) {
	for coordinates, want := range map[string]string{
		"a.b:c_2.13:1.0-2":    "pkg:maven/a.b/c_2.13@1.0-2",
		"a.b:c:1+2":           "pkg:maven/a.b/c@1%2B2",
		"a.b:c:1:pom":         "pkg:maven/a.b/c@1?type=pom",
		"a.b:c:1:jar:sources": "pkg:maven/a.b/c@1?classifier=sources&type=jar",
	} {
		parsed, err := versions.ParseCoordinates(coordinates)
		require.NoError(t, err)
		assert.Equal(t, want, purl(parsed))
		patched := Library{Coordinates: parsed, SHA256: "ab"}.PatchedURL()
		purltest.RequireCanonical(t, fmt.Appendf(nil, "[%q, %q]", want, patched))
	}
}

// withoutTitle returns text in lower case, without the one permitted use of the trademark.
func withoutTitle(text string) string {
	return strings.ReplaceAll(strings.ToLower(text), "for apache kafka", "")
}
