// This file generates the parts of the documentation that describe the patch and the supported Kafka versions. A hook
// is one change to a file of Kafka, and a layer groups the hooks and classes of one feature.

package docs_test

import (
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/dustin/go-humanize"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/report"
)

// The Kafka versions that the pages use as examples.
const (
	kraftVersion     = "4.1.0"
	zooKeeperVersion = "3.9.2"
)

func readMatrix(t *testing.T) *versions.Matrix {
	matrix, err := versions.ReadMatrix([]byte(readText(t, "versions.yaml")), "versions.yaml")
	require.NoError(t, err)
	return matrix
}

func readCatalog(t *testing.T) *anchor.Catalog {
	catalog, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)
	return catalog
}

func releaseRange(t *testing.T) string {
	releases := readMatrix(t).Releases
	return fmt.Sprintf("%s to %s", releases[0], releases[len(releases)-1])
}

// releaseTable returns a table with a row for each set of Kafka versions with the same modes and Scala versions.
func releaseTable(t *testing.T) string {
	table := report.NewTable("releases", "controllers (`--mode`)", "Scala (`--scala`)")
	alike := func(r versions.Release) string { return fmt.Sprint(r.Modes, r.Scala) }
	for _, group := range lo.PartitionBy(readMatrix(t).Releases, alike) {
		names := lo.Map(group, func(r versions.Release, _ int) string { return r.String() })
		table.Row(strings.Join(names, ", "), choices(group[0].Modes), choices(group[0].Scala))
	}
	return table.String()
}

// choices lists the values of a flag, whose default is the first.
func choices[T ~string](values []T) string {
	items := lo.Map(values, func(value T, _ int) string { return "`" + string(value) + "`" })
	if len(items) > 1 {
		items[0] += " (default)"
	}
	return strings.Join(items, ", ")
}

func planOf(t *testing.T, version string, profile versions.Profile) *patch.Plan {
	target := maventest.Target(t, version)
	target.Profile = profile
	plan, err := patch.NewPlan(maventest.Sources(t, version), readCatalog(t), target)
	require.NoError(t, err)
	require.NoError(t, plan.Err())
	return plan
}

// hookTable lists the classes and hooks of each layer across all Kafka versions, and the number of lines that the layer
// adds to the two example versions.
func hookTable(t *testing.T) string {
	catalog := readCatalog(t)
	layers, err := catalog.Layers()
	require.NoError(t, err)

	addedLines := func(version string) map[string]int {
		commits, err := planOf(t, version, versions.Full).Commits(maventest.Sources(t, version), catalog)
		require.NoError(t, err)
		lines := map[string]int{}
		for _, c := range commits {
			lines[c.Name] = c.Tree.Summary().Inserted
		}
		return lines
	}
	kraft := addedLines(kraftVersion)
	zooKeeper := addedLines(zooKeeperVersion)

	table := report.NewTable("layer", "lines in "+kraftVersion, "lines in "+zooKeeperVersion, "new classes", "hooks")
	for _, layer := range layers {
		classes := lo.Map(layer.Classes, func(class string, _ int) string { return "`" + class + "`" })
		table.Row(
			fmt.Sprintf("**%s**: %s", layer.Name, layer.Subject),
			strconv.Itoa(kraft[layer.Name]),
			strconv.Itoa(zooKeeper[layer.Name]),
			strings.Join(classes, ", "),
			strings.Join(layer.Hooks, ", "),
		)
	}
	return table.String()
}

func TestEveryHookAndClassIsInOneLayer(t *testing.T) {
	_, err := readCatalog(t).Layers()
	require.NoError(t, err)
}

func patchSize(t *testing.T, profile versions.Profile) string {
	addedLines := func(version string) string {
		return humanize.Comma(int64(planOf(t, version, profile).Tree.Summary().Inserted))
	}
	return fmt.Sprintf("%s lines to Kafka %s, and %s to %s with ZooKeeper",
		addedLines(kraftVersion), kraftVersion, addedLines(zooKeeperVersion), zooKeeperVersion)
}

func TestPatchesReadmeLinksEveryFile(t *testing.T) {
	for _, dir := range []string{"patches", anchor.FullDir} {
		files, err := fs.Glob(os.DirFS(dir), "*/[A-Z]*.[js]*")
		require.NoError(t, err)
		require.NotEmpty(t, files)
		assert.Subset(t, linkTargets(readText(t, dir+"/README.md")), files)
	}
}
