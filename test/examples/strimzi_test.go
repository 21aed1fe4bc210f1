// Package examples_test checks that the Kubernetes manifests in examples/ are valid, and consistent with each other,
// with the alert rules and with the documentation.
package examples_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/maventest"
)

// object is a Kubernetes object, a schema, or a part of either.
type object = map[string]any

func readText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(framework.RepositoryPath(t, name))
	require.NoError(t, err)
	return string(text)
}

// parse returns the documents of a YAML stream. A repeated key is an error.
func parse(t *testing.T, text string) []object {
	t.Helper()
	var documents []object
	decoder := yaml.NewDecoder(strings.NewReader(text))
	for {
		var document object
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return documents
		}
		require.NoError(t, err)
		documents = append(documents, document)
	}
}

// get returns the value at a path such as "$.spec.roles[0]".
func get[T any](t *testing.T, document object, path string) T {
	t.Helper()
	parsed, err := yaml.PathString(path)
	require.NoError(t, err)
	var value T
	require.NoError(t, parsed.Filter(document, &value), path)
	return value
}

// manifests returns what 'kubectl apply -f examples/strimzi' sends.
func manifests(t *testing.T) []object {
	t.Helper()
	files, err := os.ReadDir(framework.RepositoryPath(t, "examples/strimzi"))
	require.NoError(t, err)
	return lo.FlatMap(files, func(file os.DirEntry, _ int) []object {
		return parse(t, readText(t, filepath.Join("examples/strimzi", file.Name())))
	})
}

func manifestsOfKind(t *testing.T, kind string) []object {
	t.Helper()
	found := lo.Filter(manifests(t), func(m object, _ int) bool { return m["kind"] == kind })
	require.NotEmpty(t, found, kind)
	return found
}

func TestStrimziRulesAreGenerated(t *testing.T) {
	const source = "monitoring/alerts-watch.yaml"
	var rule strings.Builder
	rule.WriteString("# Generated from " + source + ` by 'make update'.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: observerctl-watch
spec:
`)
	for line := range strings.Lines(readText(t, source)) {
		if line != "\n" {
			rule.WriteString("  ")
		}
		rule.WriteString(line)
	}
	golden.Assert(t, framework.RepositoryPath(t, "examples/strimzi/prometheus-rule.yaml"), rule.String())
	assert.Equal(t, parse(t, readText(t, source))[0], manifestsOfKind(t, "PrometheusRule")[0]["spec"])
}

func TestStrimziTargetHasTheLabelsOfTheRules(t *testing.T) {
	type relabeling struct {
		TargetLabel string `yaml:"targetLabel"`
		Replacement string
	}
	relabelings := get[[]relabeling](t, manifestsOfKind(t, "PodMonitor")[0], "$.spec.podMetricsEndpoints[0].relabelings")
	sample := parse(t, readText(t, "monitoring/prometheus.yaml"))[0]
	assert.ElementsMatch(t, []relabeling{
		{TargetLabel: "job", Replacement: get[string](t, sample, "$.scrape_configs[0].job_name")},
		{TargetLabel: "cluster", Replacement: get[string](t, manifestsOfKind(t, "Kafka")[0], "$.metadata.name")},
	}, relabelings)
}

func TestStrimziImageIsTheOneThatTheGuideBuilds(t *testing.T) {
	kafka := manifestsOfKind(t, "Kafka")[0]
	version := get[string](t, kafka, "$.spec.kafka.version")
	image := get[string](t, kafka, "$.spec.kafka.image")
	target := maventest.Target(t, version)
	target.Profile = versions.Minimal
	command := "observer-patch image dist/" + target.String() +
		" --with-observerctl --base quay.io/strimzi/kafka:" + strimziVersion + "-kafka-" + version +
		" --push " + image + "\n"
	assert.Contains(t, readText(t, "docs/ship/kubernetes.md"), command)
	assert.Equal(t, image, get[string](t, manifestsOfKind(t, "Deployment")[0], watchContainer+".image"))
}

const watchContainer = "$.spec.template.spec.containers[0]"

func TestStrimziWatchKnowsTheZonesOfTheControllers(t *testing.T) {
	args := get[[]string](t, manifestsOfKind(t, "Deployment")[0], watchContainer+".args")
	watch, flags, err := observerctl.Commands(&cli.Env{Out: io.Discard, Err: io.Discard}).Find(args)
	require.NoError(t, err)
	require.NoError(t, watch.ParseFlags(flags))
	told, err := watch.Flags().GetStringSlice("controller-rack")
	require.NoError(t, err)
	var want []string
	for id, zone := range zones(t, "controller") {
		want = append(want, id+"="+zone)
	}
	assert.ElementsMatch(t, want, told)
}

func TestStrimziNodesHaveZonesOfTheirOwn(t *testing.T) {
	count := func(role string) int { return len(lo.Uniq(lo.Values(zones(t, role)))) }
	assert.Equal(t, 4, count("broker"))
	assert.Equal(t, 5, count("controller"))
}

// zones returns the zone for each node id of a role. It requires that their pools run on arm64.
func zones(t *testing.T, role string) map[string]string {
	t.Helper()
	type requirement struct {
		Key    string
		Values []string
	}
	const requirements = "$.spec.template.pod.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution" +
		".nodeSelectorTerms[0].matchExpressions"
	rackLabel := get[string](t, manifestsOfKind(t, "Kafka")[0], "$.spec.kafka.rack.topologyKey")
	byID := map[string]string{}
	for _, pool := range manifestsOfKind(t, "KafkaNodePool") {
		if get[string](t, pool, "$.spec.roles[0]") != role {
			continue
		}
		labels := lo.KeyBy(get[[]requirement](t, pool, requirements), func(r requirement) string { return r.Key })
		require.Equal(t, []string{"arm64"}, labels["kubernetes.io/arch"].Values)
		require.Len(t, labels[rackLabel].Values, 1)
		ids := get[map[string]string](t, pool, "$.metadata.annotations")["strimzi.io/next-node-ids"]
		byID[strings.Trim(ids, "[]")] = labels[rackLabel].Values[0]
	}
	return byID
}
