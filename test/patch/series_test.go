package patch_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/test/framework/tier"
)

// Kafka must compile after each layer (commit) of the patch series. As in upstream's build, warnings are errors, so an
// import that only a later layer uses fails this test.
func TestEveryPrefixOfTheSeriesCompiles(t *testing.T) {
	tier.Shard(t, "patch")
	t.Parallel()
	catalog := readCatalog(t)
	layers, err := catalog.Layers()
	require.NoError(t, err)

	for _, version := range []string{brokerVersion, zooKeeperVersion} {
		for i, layer := range layers {
			t.Run(version+"/"+layer.Name, func(t *testing.T) {
				_, in, _ := compileInputs(t, full(version))
				in.Tree = planWith(t, catalog.Prefix(i+1), in).Tree

				_, err := compile.Direct{}.Compile(t.Context(), in)
				require.NoError(t, err)
			})
		}
	}
}

func readCatalog(t testing.TB) *anchor.Catalog {
	t.Helper()
	catalog, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)
	return catalog
}

// planWith applies a catalog to the sources and the target of in.
func planWith(t *testing.T, catalog *anchor.Catalog, in compile.Inputs) *patch.Plan {
	t.Helper()
	plan, err := patch.NewPlan(in.Upstream, catalog, in.Target)
	require.NoError(t, err)
	require.NoError(t, plan.Err())
	return plan
}
