package pipeline_test

import (
	"flag"
	"io/fs"
	"math/rand/v2"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/gradle"
	"observer-patch/test/framework/tier"
)

// newFix(t, kafkaVersion, scalaVersion) starts an extra patch, which is a diff that a user supplies with --with-patch;
// see extra_test.go.

// The exhaustive run takes about an hour:
//
//	TIER=all go test ./internal/pipeline -run ExtraPatch -timeout 6h -releases 3.7.1,3.9.2,4.1.0 -files 10 -every-file
var (
	releases   = flag.String("releases", "4.1.0", "comma-separated releases whose files are patched")
	seed       = flag.Uint64("seed", 1, "seed of the samples of files")
	sampleSize = flag.Int("files", 1, "files per release that are patched one at a time")
	everyFile  = flag.Bool("every-file", false, "patch every file of a Kafka version together, instead of a sample")
)

// filesAtOnce is the number of files to patch together if -every-file is not set.
const filesAtOnce = 20

// sample returns n of the patchable files, chosen by the seed.
func (f *fix) sample(n int) []string {
	files := f.files()
	random := rand.New(rand.NewPCG(*seed, 0))
	random.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
	return files[:n]
}

// files returns the paths of all sources of the patchable modules.
func (f *fix) files() (paths []string) {
	require.NoError(f.t, fs.WalkDir(f.sources, ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			paths = append(paths, name)
		}
		return err
	}))
	return paths
}

// buildAndVerify writes the bundle of b, and reproduces it as the verify command does.
func (f *fix) buildAndVerify(b *pipeline.Build) {
	t := f.t
	dir := filepath.Join(f.t.TempDir(), "bundle")
	require.NoError(t, b.WriteBundle(t.Context(), dir, ""))
	t.Logf("built %d files into %d jars; level %s", len(b.Tree.Files), len(b.Jars), b.Verdict.DescribeLevel())
	claimed, err := bundle.Open(dir)
	require.NoError(t, err)
	again, err := f.config.Reproduce(t.Context(), claimed)
	require.NoError(t, err)
	require.NoError(t, again.Close())
}

func TestExtraPatchToManyFiles(t *testing.T) {
	tier.Shard(t, "backports")
	for version := range strings.SplitSeq(*releases, ",") {
		t.Run(version, func(t *testing.T) {
			f := newFix(t, version, "2.13")
			files := f.sample(filesAtOnce)
			if *everyFile {
				files = f.files()
			}
			for _, file := range files {
				f.touch(file)
			}
			f.buildAndVerify(f.start())
		})
	}
}

func TestExtraPatchToSingleFiles(t *testing.T) {
	tier.Shard(t, "backports")
	for version := range strings.SplitSeq(*releases, ",") {
		for _, file := range newFix(t, version, "2.13").sample(*sampleSize) {
			t.Run(version+"/"+path.Base(file), func(t *testing.T) {
				f := newFix(t, version, "2.13")
				f.touch(file)
				f.buildAndVerify(f.start())
			})
		}
	}
}

func TestExtraPatchWithGradle(t *testing.T) {
	tier.Shard(t, "backports")
	f := javaFix(t)
	b := f.start()
	options := gradle.Options{LogFile: filepath.Join(t.TempDir(), "gradle.log")}
	b.UseGradle(pipeline.CrossCheck{Options: options, Required: true})
	f.buildAndVerify(b)
	assert.Positive(t, b.GradleClasses)
}

func TestExtraPatchToScalaSources(t *testing.T) {
	tier.Shard(t, "scala")
	const root = "core/src/main/scala/kafka/"
	f := newFix(t, "3.7.0", "2.12")
	f.touch(root + "server/KafkaServer.scala")
	f.replace(root+"Kafka.scala", endOfType, "}\n\nobject Fixed { val value: () => Int = () => 1 }\n")
	f.replace(root+"utils/CoreUtils.scala", `def inLock\[.*\n`, "${0}    Thread.`yield`()\n")
	b := f.start()
	f.buildAndVerify(b)
	assert.Contains(t, jarOf(t, b, "core").Added, "kafka/Fixed$.class")
	assert.Contains(t, jarOf(t, b, "core").Replaced, "kafka/log/LogCleanerManager.class",
		"LogCleanerManager inlines inLock, so it must be recompiled")
}

func TestExtraPatchToConstantThatScalaInlines(t *testing.T) {
	tier.Shard(t, "scala")
	f := newFix(t, "4.1.0", "2.13")
	f.replace("clients"+javaRoot+"common/internals/Topic.java", `TRANSACTION_STATE_TOPIC_NAME = "`, "${0}_")
	b := f.start()
	require.NoError(t, b.Run(t.Context(), pipeline.Verify))
	assert.Contains(t, jarOf(t, b, "core").Replaced, "kafka/coordinator/transaction/TransactionStateManager.class")
}

func TestExtraPatchMustNotDeleteUsedClass(t *testing.T) {
	tier.Shard(t, "backports")
	f := newFix(t, "4.1.0", "2.13")
	f.remove("connect/runtime" + javaRoot + "connect/util/SinkUtils.java")
	f.touch("connect/runtime" + javaRoot + "connect/runtime/Worker.java")
	assert.ErrorContains(t, f.start().Run(t.Context(), pipeline.Verify), "Worker uses the missing")
}

func TestExtraPatchToScalaFields(t *testing.T) {
	tier.Shard(t, "scala")
	const root = "core/src/main/scala/kafka/server/"
	f := newFix(t, "4.1.0", "2.13")
	f.replace(root+"ControllerApis.scala", `val (registrationsPublisher:)`, "${1}")
	f.replace(root+"AlterPartitionManager.scala", `private\[server\]( val unsent)`, "private[this]${1}")
	b := f.start()
	require.NoError(t, b.Run(t.Context(), pipeline.Verify))
	assert.Contains(t, jarOf(t, b, "core").Replaced, "kafka/server/DefaultAlterPartitionManager.class")
	_, err := b.VerifyWholeModules(t.Context())
	assert.NoError(t, err)
}
