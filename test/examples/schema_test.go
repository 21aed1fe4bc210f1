// This test validates the manifests in examples/strimzi against the published schemas of Kubernetes, Strimzi and the
// Prometheus Operator. It needs no Kubernetes cluster.

package examples_test

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/xeipuuv/gojsonschema"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

const strimziVersion = "1.2.0"

// strimziJars lists the jars with the model of Strimzi's resources, and with the program that generates CRDs from it.
var strimziJars = []versions.LockedArtifact{
	{
		Coordinates: versions.Coordinates{Group: "io.strimzi", Artifact: "api", Version: strimziVersion},
		Digest: versions.Digest{
			SHA256: "566961ae5e5646a001ae91312beda5cba3a5d467e740e205e1b761754335fe4e",
			Size:   1485809,
		},
	},
	{
		Coordinates: versions.Coordinates{Group: "io.strimzi", Artifact: "crd-generator", Version: strimziVersion},
		Digest: versions.Digest{
			SHA256: "76bb2430e702a1e6a24c071d26c865d5e9572cbc630d176d3b912033ae23ed00",
			Size:   18531170,
		},
	},
}

// releasedCRDs maps each model class to the SHA-256 of the CRD that Strimzi publishes in install/cluster-operator.
var releasedCRDs = map[string]string{
	"kafka.Kafka":            "b5b27fc8d52068a77cde7c40d47c068023c7b4e92fc266c45200db2d2506392a",
	"nodepool.KafkaNodePool": "411c1b32ef8c1a6408ac9d4fe791115a6ce2b41107204588f976a3ed19be2430",
	"user.KafkaUser":         "c7e91b9b027a516b43dc7d369e781ee23a6ea177ae15fe0c33af6f722e26e05f",
}

// module is a Go module from which the test reads only data files. It is not in go.mod, to avoid its dependencies.
type module struct {
	path    string
	version string
	sum     string
}

var (
	kubernetes = module{
		path:    "k8s.io/kubernetes",
		version: "v1.34.3",
		sum:     "h1:0TfljWbhEF5DBks+WFMSrvKfxBLo4vnZuqORjLMiyT4=",
	}
	prometheusOperator = module{
		path:    "github.com/prometheus-operator/prometheus-operator",
		version: "v0.93.0",
		sum:     "h1:AohlYJT+En8TmNpAcEUJ3GsaJTAqfEBwHmGTVpRm/Io=",
	}
)

func TestStrimziExampleMatchesThePublishedSchemas(t *testing.T) {
	tier.Shard(t, "images")
	api := publishedAPI(t)
	for _, manifest := range manifests(t) {
		t.Run(get[string](t, manifest, "$.kind")+"/"+get[string](t, manifest, "$.metadata.name"), func(t *testing.T) {
			assert.Empty(t, api.validate(t, manifest))
		})
	}

	// The published schemas accept unknown fields. These cases verify that the strict versions reject them.
	const unknown = "additional_property_not_allowed"
	for _, test := range []struct {
		name    string
		file    string
		correct string
		wrong   string
		want    string
	}{
		{name: "a field of Strimzi", file: "kafka.yaml", correct: "authorization:", wrong: "authorisation:", want: unknown},
		{name: "metadata of a CRD", file: "node-pools.yaml", correct: "labels:", wrong: "label:", want: unknown},
		{name: "a field in a list", file: "watch.yaml", correct: "readinessProbe:", wrong: "readyProbe:", want: unknown},
		{name: "a field of Prometheus", file: "prometheus-rule.yaml", correct: " for:", wrong: " during:", want: unknown},
		{name: "a value", file: "node-pools.yaml", correct: "[broker]", wrong: "[observer]", want: "enum"},
		{name: "a type", file: "watch.yaml", correct: "replicas: 1", wrong: "replicas: one", want: "invalid_type"},
	} {
		t.Run("mistake in "+test.name, func(t *testing.T) {
			text := strings.Replace(readText(t, "examples/strimzi/"+test.file), test.correct, test.wrong, 1)
			violations := api.validate(t, parse(t, text)[0])
			require.Len(t, violations, 1)
			assert.Equal(t, test.want, violations[0].Type())
		})
	}
}

// resourceType is the apiVersion and the kind of a manifest.
type resourceType struct {
	apiVersion string
	kind       string
}

// api holds the OpenAPI schemas of a Kubernetes cluster.
type api struct {
	// definitions holds the schemas to which $ref can refer.
	definitions map[string]object
	resources   map[resourceType]object
}

// publishedAPI returns the API of a cluster with Strimzi and the Prometheus Operator.
func publishedAPI(t *testing.T) api {
	var spec struct{ Definitions map[string]object }
	require.NoError(t, json.Unmarshal(kubernetes.read(t, "api/openapi-spec/swagger.json"), &spec))
	a := api{definitions: spec.Definitions, resources: map[resourceType]object{}}
	for _, definition := range spec.Definitions {
		kinds, _ := definition["x-kubernetes-group-version-kind"].([]any)
		for _, kind := range kinds {
			names := kind.(object)
			apiVersion := strings.TrimPrefix(fmt.Sprintf("%s/%s", names["group"], names["version"]), "/")
			a.resources[resourceType{apiVersion: apiVersion, kind: names["kind"].(string)}] = definition
		}
	}

	crds := strimziCRDs(t)
	for _, name := range []string{"podmonitors", "prometheusrules"} {
		file := "example/prometheus-operator-crd/monitoring.coreos.com_" + name + ".yaml"
		crds = append(crds, prometheusOperator.read(t, file))
	}
	for _, crd := range crds {
		spec := parse(t, string(crd))[0]["spec"].(object)
		for _, entry := range spec["versions"].([]any) {
			version := entry.(object)
			schema := version["schema"].(object)["openAPIV3Schema"].(object)
			// A CRD leaves the metadata to the API server.
			schema["properties"].(object)["metadata"] = a.definitions["io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"]
			apiVersion := fmt.Sprintf("%s/%s", spec["group"], version["name"])
			a.resources[resourceType{apiVersion: apiVersion, kind: spec["names"].(object)["kind"].(string)}] = schema
		}
	}
	return a
}

func (a api) validate(t *testing.T, manifest object) []gojsonschema.ResultError {
	t.Helper()
	resource := resourceType{
		apiVersion: get[string](t, manifest, "$.apiVersion"),
		kind:       get[string](t, manifest, "$.kind"),
	}
	schema, known := a.resources[resource]
	require.True(t, known, "no schema for %v", resource)
	result, err := gojsonschema.Validate(gojsonschema.NewGoLoader(a.strict(schema)), gojsonschema.NewGoLoader(manifest))
	require.NoError(t, err)
	return result.Errors()
}

// strict converts an OpenAPI schema to a JSON schema that rejects unknown fields, as 'kubectl --validate=strict' does.
func (a api) strict(schema object) object {
	if ref, ok := schema["$ref"].(string); ok {
		return a.strict(a.definitions[strings.TrimPrefix(ref, "#/definitions/")])
	}
	if schema["format"] == "int-or-string" {
		return object{"type": []string{"integer", "string"}}
	}
	schema = maps.Clone(schema)
	for _, keyword := range []string{"items", "additionalProperties"} {
		if child, ok := schema[keyword].(object); ok {
			schema[keyword] = a.strict(child)
		}
	}
	if properties, ok := schema["properties"].(object); ok {
		schema["properties"] = lo.MapValues(properties, func(child any, _ string) any { return a.strict(child.(object)) })
		schema["additionalProperties"] = schema["x-kubernetes-preserve-unknown-fields"] == true
	}
	return schema
}

// read returns a file of the module, which the go command downloads once.
func (m module) read(t *testing.T, name string) []byte {
	t.Helper()
	download := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", m.path+"@"+m.version)
	download.Stderr = t.Output()
	out, err := download.Output()
	require.NoError(t, err, "%s", out)
	var downloaded struct {
		Dir string
		Sum string
	}
	require.NoError(t, json.Unmarshal(out, &downloaded))
	require.Equal(t, m.sum, downloaded.Sum, m.path)
	content, err := os.ReadFile(filepath.Join(downloaded.Dir, name))
	require.NoError(t, err)
	return content
}

// strimziCRDs generates the CRDs with the options of Strimzi's own build, because no package registry provides them.
func strimziCRDs(t *testing.T) [][]byte {
	dir := t.TempDir()
	for _, jar := range maventest.Fetch(t.Context(), t, strimziJars) {
		copyForJava17(t, jar.Path, filepath.Join(dir, jar.Coordinates.Artifact+".jar"))
	}
	args := []string{
		"-XX:TieredStopAtLevel=1", "-cp", "api.jar:crd-generator.jar", "io.strimzi.crdgenerator.CrdGenerator",
		"--label", "app:strimzi",
		"--label", "strimzi.io/crd-install:true",
		"--target-kube", "1.16+",
		"--crd-api-version", "v1",
		"--api-versions", "v1",
		"--storage-version", "v1",
		"--yaml",
	}
	for class := range releasedCRDs {
		args = append(args, "io.strimzi.api.kafka.model."+class+"="+filepath.Join(dir, class))
	}
	generate := exec.CommandContext(t.Context(), maventest.JDK(t).Tool("java"), args...)
	generate.Dir = dir
	out, err := generate.CombinedOutput()
	require.NoError(t, err, "%s", out)

	var crds [][]byte
	for class, digest := range releasedCRDs {
		crd, err := os.ReadFile(filepath.Join(dir, class))
		require.NoError(t, err)
		require.Equal(t, digest, fmt.Sprintf("%x", sha256.Sum256(crd)), "the CRD of %s is not the released one", class)
		crds = append(crds, crd)
	}
	return crds
}

// copyForJava17 rewrites a Strimzi jar, which is compiled for Java 21, so that it runs on Debian 12's JDK 17. The only
// missing class there is MatchException. The digests in [releasedCRDs] verify that the output is unchanged.
func copyForJava17(t *testing.T, from, to string) {
	const (
		majorVersionOffset = 6 // JVMS 4.1
		java17             = 61
	)
	jar, err := zip.OpenReader(from)
	require.NoError(t, err)
	defer jar.Close()
	var converted bytes.Buffer
	writer := zip.NewWriter(&converted)
	for _, file := range jar.File {
		if file.FileInfo().IsDir() {
			continue
		}
		if !strings.HasPrefix(file.Name, "io/strimzi/") || !strings.HasSuffix(file.Name, ".class") {
			require.NoError(t, writer.Copy(file))
			continue
		}
		class, err := fs.ReadFile(jar, file.Name)
		require.NoError(t, err)
		binary.BigEndian.PutUint16(class[majorVersionOffset:], java17)
		// The substitute has the same constructor, and a name of the same length.
		class = bytes.ReplaceAll(class, []byte("java/lang/MatchException"), []byte("java/lang/AssertionError"))
		entry, err := writer.CreateHeader(&zip.FileHeader{Name: file.Name})
		require.NoError(t, err)
		_, err = entry.Write(class)
		require.NoError(t, err)
	}
	require.NoError(t, writer.Close())
	require.NoError(t, os.WriteFile(to, converted.Bytes(), 0o644))
}
