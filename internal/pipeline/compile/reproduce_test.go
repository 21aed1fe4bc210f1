package compile_test

import (
	"context"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/pipeline/proof"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// unit returns the unit for one unpatched file of core.
func unit(t *testing.T, version, path string) compile.Unit {
	t.Helper()
	in := compile.Inputs{
		Target:   maventest.Target(t, version),
		Upstream: maventest.Sources(t, version),
		Scala:    maventest.Lock(t).Releases[version].Scalac["2.13"],
	}
	in.Classpath = maventest.Resolve(t.Context(), t, version, "classpath/2.13", nil)
	in.Scalac = maventest.Resolve(t.Context(), t, version, "scalac/2.13", nil)
	text, err := fs.ReadFile(in.Upstream, path)
	require.NoError(t, err)
	u, err := compile.UnpatchedUnit(in, path, text)
	require.NoError(t, err)
	return u
}

// Each failing case misconfigures the compiler in one way, and uses a file whose bytecode depends on that setting.
func TestProofDetectsMisconfiguredCompiler(t *testing.T) {
	tier.Shard(t, "pipeline")
	const alterPartition = "core/src/main/scala/kafka/server/AlterPartitionManager.scala"
	const replicaManager = "core/src/main/scala/kafka/server/ReplicaManager.scala"
	server := map[string]*compile.Server{} // by the version of scalac
	defer func() {
		for _, c := range server {
			_, err := c.Stop()
			require.NoError(t, err)
		}
	}()
	tests := []struct {
		name    string
		version string
		path    string
		change  func(u *compile.Unit)
		// refused is the class that must differ from the published jar, or empty if all classes must match.
		refused string
	}{
		{
			name:    "the correct settings reproduce the published classes",
			version: "4.1.0",
			path:    alterPartition,
			change:  func(*compile.Unit) {},
		},
		{
			name:    "no packages to inline from",
			version: "4.1.0",
			path:    alterPartition,
			change: func(u *compile.Unit) {
				all := len(u.Options.ScalaFlags)
				u.Options.ScalaFlags = slices.DeleteFunc(slices.Clone(u.Options.ScalaFlags), func(f string) bool {
					return strings.HasPrefix(f, "-opt-inline-from")
				})
				require.Len(t, u.Options.ScalaFlags, all-2)
			},
			refused: "kafka/server/DefaultAlterPartitionManager.class",
		},
		{
			name:    "an older scalac that inlines less",
			version: "4.1.0",
			path:    alterPartition,
			change: func(u *compile.Unit) {
				u.Options.Scalac = maventest.Resolve(t.Context(), t, "3.7.1", "scalac/2.13", nil)
				u.Options.Scala = maventest.Lock(t).Releases["3.7.1"].Scalac["2.13"]
				require.NotEqual(t, maventest.Lock(t).Releases["4.1.0"].Scalac["2.13"], u.Options.Scala)
			},
			refused: "kafka/server/DefaultAlterPartitionManager.class",
		},
		{
			name:    "passing the module's Java sources to scalac reproduces the published classes",
			version: "3.7.1",
			path:    replicaManager,
			change:  func(*compile.Unit) {},
		},
		{
			name:    "the module's Java sources are not passed to scalac",
			version: "3.7.1",
			path:    replicaManager,
			change: func(u *compile.Unit) {
				require.NotEmpty(t, u.Signatures)
				u.Signatures = nil
			},
			refused: "kafka/server/ReplicaManager.class",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			u := unit(t, test.version, test.path)
			test.change(&u)
			scalac := server[u.Options.Scala]
			if scalac == nil {
				var err error
				scalac, err = compile.Start(context.Background(), maventest.JDK(t), u.Options.Scalac)
				require.NoError(t, err)
				server[u.Options.Scala] = scalac
			}
			out, err := scalac.Compile(t.Context(), u)
			require.NoError(t, err)
			classes, problems, err := proof.Compare(u.ModuleJar.Path, &out)
			require.NoError(t, err)
			t.Logf("scalac %s: %d classes, %d problems", out.Toolchain.Scalac, len(classes), len(problems))
			if test.refused != "" {
				assert.Contains(t, problems[test.refused], "is different from the jar's")
				return
			}
			assert.Empty(t, problems)
			require.NotEmpty(t, classes)
			for _, class := range classes {
				assert.Equal(t, classfile.Identical, class.Level, class.Entry)
			}
		})
	}
}

// Without StableHashes.java, scalac numbers the local variables of one method in this file at random.
func TestScalaOutputIsDeterministic(t *testing.T) {
	tier.Shard(t, "pipeline")
	const entry = "kafka/server/ClientQuotaManager$DefaultQuotaCallback.class"
	u := unit(t, "3.9.2", "core/src/main/scala/kafka/server/ClientQuotaManager.scala")
	server, err := compile.Start(t.Context(), maventest.JDK(t), u.Options.Scalac)
	require.NoError(t, err)
	distinct := map[string]bool{}
	for range 8 {
		out, err := server.Compile(t.Context(), u)
		require.NoError(t, err)
		require.NotEmpty(t, out.Classes[entry])
		distinct[string(out.Classes[entry])] = true
	}
	_, err = server.Stop()
	require.NoError(t, err)
	assert.Equal(t, 1, len(distinct))
}
