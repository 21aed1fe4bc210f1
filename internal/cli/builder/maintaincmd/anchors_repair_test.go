package maintaincmd_test

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/deploy/host"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/gradle"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/source"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// A hunk is a piece of code that the patch adds, and its anchor is the upstream text that determines where the hunk
// goes. A hook is a named change that consists of such hunks.

const (
	managerFile  = "core/src/main/scala/kafka/server/ReplicaManager.scala"
	throttleFile = "server/src/main/java/org/apache/kafka/server/Throttles.java"
	conflict     = `(?s)<<<<<<< .*?=======\n(.*?)>>>>>>> [^\n]*\n`
)

func addFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		require.NoError(t, os.CopyFS(dir, fstest.MapFS{name: {Data: []byte(text)}}))
	}
}

// partialTree returns the tree of 'apply --partial' for 4.1.0.
func partialTree(t *testing.T, wantCode int, flags ...string) string {
	t.Helper()
	out := t.TempDir()
	result := clitest.Run(t, append([]string{"apply", "4.1.0", "--no-build", "--partial", "--out", out}, flags...)...)
	require.Equal(t, wantCode, result.Code, result.Stderr)
	return filepath.Join(out, "source")
}

// Upstream has removed the braces around an anchored statement, or has changed it beyond recognition.
func TestAHunkInConflictKeepsItsSideOfTheLine(t *testing.T) {
	tier.CI(t)
	t.Parallel()
	const statement = "onlinePartition(topicPartition).foreach(_.maybeShrinkIsr())"
	for name, test := range map[string]struct{ op, changed, want string }{
		"after, without braces":  {"after", "if (isUp)\n        " + statement, `\{\s+STATEMENT\s+evict\(\)\s+\}`},
		"before, without braces": {"before", "if (isUp)\n        " + statement, `\{\s+evict\(\)\s+STATEMENT\s+\}`},
		"after, twice":           {"after", statement + "\n      log()\n      " + statement, `STATEMENT\s+//.*\s+evict\(\)`},
	} {
		t.Run(name, func(t *testing.T) {
			data := sampleData(t)
			addFiles(t, data, map[string]string{
				"anchors/ReplicaManager.yaml": "file: " + managerFile + "\nanchors:\n" +
					"- hunk: evict\n  " + test.op + ": \"" + statement + "\"\n",
				"patches/core/ReplicaManager.scala": "// region evict: observers leave\nevict()\n// endregion\n",
			})
			upstream := clitest.Unpatched(t, "4.1.0")
			addFiles(t, upstream, map[string]string{"settings.gradle": ""})
			clitest.ReplaceInFile(t, filepath.Join(upstream, managerFile), regexp.QuoteMeta(statement), test.changed)
			altered := []string{"--data", data, "--dir", upstream}

			tree := partialTree(t, exit.Drift, altered...)
			clitest.ReplaceInFile(t, filepath.Join(tree, managerFile), conflict, "$1")
			clitest.MustRun(t, append([]string{"anchors", "import", "4.1.0", "--from", tree}, altered...)...)

			want := strings.ReplaceAll(test.want, "STATEMENT", regexp.QuoteMeta(statement))
			assert.Regexp(t, want, clitest.ReadFile(t, partialTree(t, exit.Done, altered...), managerFile))
		})
	}
}

// Each case changes the upstream sources so that an anchor stops matching (alter). The test then follows a maintainer's
// steps: 'anchors explain', 'apply --partial', resolving the conflict (resolve), and 'anchors import'.
func TestRepairAnAnchor(t *testing.T) {
	tier.CI(t)
	t.Parallel()
	tests := []struct {
		name         string
		alter        func(t *testing.T, upstream string)
		wantFile     string
		wantProposal string
		resolve      func(t *testing.T, tree string)
	}{
		{
			name: "the method was renamed",
			alter: func(t *testing.T, upstream string) {
				clitest.ReplaceInFile(t, filepath.Join(upstream, managerFile), `shouldLeaderThrottle`, "isOverQuota")
			},
			wantFile:     managerFile,
			wantProposal: `in: "def isOverQuota("`,
			resolve: func(t *testing.T, tree string) {
				clitest.ReplaceInFile(t, filepath.Join(tree, managerFile), conflict, "$1")
			},
		},
		{
			name: "the method moved from Scala in core to Java in server",
			alter: func(t *testing.T, upstream string) {
				method := regexp.MustCompile(`  def shouldLeaderThrottle\(.*\n.*\n +(.*)\n  }\n`)
				result := method.FindStringSubmatch(clitest.ReadFile(t, upstream, managerFile))[1]
				clitest.ReplaceInFile(t, filepath.Join(upstream, managerFile), method.String(), "")
				addFiles(t, upstream, map[string]string{throttleFile: "package org.apache.kafka.server;\n\n" +
					"public class Throttles {\n    public static boolean shouldLeaderThrottle(Quota quota, int id) {\n" +
					"        return " + result + "();\n    }\n}\n"})
			},
			wantFile:     throttleFile,
			wantProposal: `in: "public static boolean shouldLeaderThrottle("`,
			resolve: func(t *testing.T, tree string) {
				clitest.ReplaceInFile(t, filepath.Join(tree, managerFile), conflict, "")
				clitest.ReplaceInFile(t, filepath.Join(tree, throttleFile), `( +)(return .*);`,
					"$1// OBSERVER PATCH: observers are exempt\n$1$2 && !Observers.has(id);")
			},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			data := sampleData(t)
			addFiles(t, data, map[string]string{
				"anchors/ReplicaManager.yaml": "file: " + managerFile + "\nanchors:\n" +
					"- hunk: throttle\n  in: \"def shouldLeaderThrottle(\"\n  at: \"!isReplicaInSync &&\"\n" +
					"  replace: quota.isQuotaExceeded\n" +
					"- hunk: gauge\n  before: \"metricsGroup.newGauge(LeaderCountMetricName\"\n",
				"patches/core/ReplicaManager.scala": "// region throttle: observers are exempt\n" +
					"UPSTREAM && !isObserver(replicaId)\n// endregion\n" +
					"// region gauge: this one still applies\ncountObservers()\n// endregion\n",
			})
			generate := func(version string, flags ...string) string {
				file := filepath.Join(t.TempDir(), "patch.diff")
				flags = append(flags, "--profile", "full")
				clitest.MustRun(t, append([]string{"--data", data, "generate", version, "--out", file}, flags...)...)
				return clitest.ReadFile(t, file)
			}
			earlier := generate("3.9.2")
			upstream := clitest.Unpatched(t, "4.1.0")
			addFiles(t, upstream, map[string]string{"settings.gradle": ""})
			test.alter(t, upstream)
			altered := []string{"--data", data, "--dir", upstream}
			run := func(args ...string) clitest.Result { return clitest.Run(t, append(args, altered...)...) }

			var explained []struct{ Proposal anchor.Proposal }
			output := run("anchors", "explain", "--version", "4.1.0", "-o", "json")
			require.NoError(t, json.Unmarshal([]byte(output.Stdout), &explained), output.Stderr)
			require.Len(t, explained, 1)
			assert.Equal(t, test.wantFile, explained[0].Proposal.Path)
			assert.Contains(t, explained[0].Proposal.Entry, test.wantProposal)

			assert.Equal(t, exit.Usage, run("apply", "4.1.0", "--partial").Code)
			tree := partialTree(t, exit.Drift, altered...)
			assert.Contains(t, clitest.ReadFile(t, tree, managerFile), "countObservers()")
			assert.NoDirExists(t, filepath.Join(tree, "core/src/main/resources"),
				"a partly patched tree must not contain the resources that identify the patch")
			again := clitest.Run(t, "--data", data, "apply", "--no-gradle", "4.1.0", "--profile", "full", "--dir", tree)
			assert.Equal(t, exit.Refused, again.Code)
			assert.Equal(t, exit.Refused, run("anchors", "import", "4.1.0", "--from", tree).Code)

			test.resolve(t, tree)
			output = run("anchors", "import", "4.1.0", "--from", tree)
			require.Equal(t, exit.Done, output.Code, output.Stderr)
			repaired := partialTree(t, exit.Done, altered...)
			for _, file := range []string{managerFile, test.wantFile} {
				assert.Equal(t, clitest.ReadFile(t, tree, file), clitest.ReadFile(t, repaired, file))
			}
			assert.Equal(t, earlier, generate("3.9.2"))
		})
	}
}

// dataWithOneClass returns the tool's data with a patch that only adds a class to module server.
func dataWithOneClass(t *testing.T) string {
	t.Helper()
	data := clitest.Data(t)
	require.NoError(t, os.RemoveAll(filepath.Join(data, "anchors")))
	require.NoError(t, os.RemoveAll(filepath.Join(data, "patches")))
	addFiles(t, data, map[string]string{
		"anchors/Tally.yaml": "file: server/src/main/java/org/apache/kafka/server/Tally.java\nnew: true\n",
		"patches/server/Tally.java": "package org.apache.kafka.server;\n\n" +
			"public class Tally {\n    public static int count;\n}\n",
	})
	return data
}

// 'anchors import' must be able to derive an anchor for every hunk of the real patch. The test gives each hunk a new
// name, so that no existing anchor can be reused.
func TestImportDerivesTheRealAnchors(t *testing.T) {
	tier.Shard(t, "sentinel")
	t.Parallel()
	const version = "3.9.2"
	want := patchedTree(t, clitest.Data(t), version)
	tree := t.TempDir()
	count := 0
	mark := regexp.MustCompile(regexp.QuoteMeta(anchor.Mark))
	sources := clitest.Contents(t, want)
	for name, text := range sources {
		if anchor.IsMainSource(name) {
			addFiles(t, tree, map[string]string{name: mark.ReplaceAllStringFunc(text, func(string) string {
				count++
				return fmt.Sprintf("%shook-%d: ", anchor.Mark, count)
			})})
		}
	}
	require.Positive(t, count)
	data := dataWithOneClass(t)
	clitest.ReplaceInFile(t, filepath.Join(data, "anchors/Tally.yaml"), `new:`, "releases: \">=4\"\nnew:")

	importTree(t, data, version, tree)
	got := clitest.Contents(t, patchedTree(t, data, version))
	// Ignore import statements, because their order may differ.
	imports := regexp.MustCompile(`(?m)^import .*\n`)
	for name, text := range sources {
		if anchor.IsMainSource(name) {
			require.Equal(t, imports.ReplaceAllString(text, ""), imports.ReplaceAllString(got[name], ""), name)
		}
	}
}

// insertBelow adds a new hook below the first line that matches a pattern.
func insertBelow(t *testing.T, file, pattern, indent, code string) {
	t.Helper()
	clitest.ReplaceInFile(t, file, `(?s)^(.*?`+pattern+`[^\n]*\n)`,
		"${1}"+indent+anchor.Mark+"tally: counts calls\n"+indent+code+"\n")
}

// importHooksOfOtherModules returns data with hooks in storage and server and, if withCore is set, a Java class in
// core that both calls Scala and is called from it.
func importHooksOfOtherModules(t *testing.T, withCore bool) string {
	t.Helper()
	data := dataWithOneClass(t)
	tree := partialTree(t, exit.Done, "--data", data, "--source", "maven")
	insertBelow(t, filepath.Join(tree, "server/src/main/java/org/apache/kafka/server/BrokerFeatures.java"),
		` createEmpty\(\) \{`, "        ", "Tally.count++;")
	insertBelow(t, filepath.Join(tree, "storage/src/main/java/org/apache/kafka/storage/internals/log/LogFileUtils.java"),
		` offsetFromFileName\(String`, "        ", "Thread.yield();")
	if withCore {
		addFiles(t, tree, map[string]string{"core/src/main/java/kafka/server/CoreTally.java": "package kafka.server;\n\n" +
			"public class CoreTally {\n    public static void add(KafkaConfig config) {\n" +
			"        Runnable add = () -> org.apache.kafka.server.Tally.count += config.brokerId();\n" +
			"        add.run();\n    }\n}\n"})
		insertBelow(t, filepath.Join(tree, "core/src/main/scala/kafka/server/Server.scala"),
			`\): Metrics = \{`, "    ", "CoreTally.add(config)")
	}
	importTree(t, data, "4.1.0", tree)
	return data
}

// stockHome returns a Kafka home with the broker's jars.
func stockHome(t *testing.T) string {
	t.Helper()
	home := filepath.Join(t.TempDir(), "kafka_2.13-4.1.0")
	addFiles(t, home, map[string]string{"bin/kafka-run-class.sh": "", "config/server.properties": ""})
	for _, jar := range maventest.Resolve(t.Context(), t, "4.1.0", "classpath/2.13", nil) {
		addFiles(t, home, map[string]string{"libs/" + jar.Coordinates.File(): clitest.ReadFile(t, jar.Path)})
	}
	return home
}

// imageOf returns an image archive whose only layer is a tarball.
func imageOf(t *testing.T, layer string) string {
	t.Helper()
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: "arm64"})
	require.NoError(t, err)
	content, err := tarball.LayerFromFile(layer)
	require.NoError(t, err)
	image, err = mutate.AppendLayers(image, content)
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "image.tar")
	require.NoError(t, tarball.WriteToFile(file, nil, image))
	return file
}

func diagnose(t *testing.T, home string) (report host.Report, codes []string) {
	t.Helper()
	result := clitest.Run(t, "doctor", home, "-o", "json")
	require.NoError(t, json.Unmarshal([]byte(result.Stdout), &report), result.Stderr)
	for _, finding := range report.Findings {
		codes = append(codes, finding.Code)
	}
	return report, codes
}

func TestHooksInOtherModules(t *testing.T) {
	tier.Shard(t, "sentinel")
	data := importHooksOfOtherModules(t, true)
	out := t.TempDir()
	clitest.MustRun(t, "--data", data, "apply", "4.1.0", "--profile", "full", "--source", "maven", "--out", out)
	dir := filepath.Join(out, "4.1.0-kraft-full")
	assert.Contains(t, clitest.ReadFile(t, dir, bundle.ProofFile), "kafka/server/CoreTally.class")

	home := stockHome(t)
	base := filepath.Join(t.TempDir(), "kafka.tgz")
	output, err := exec.CommandContext(t.Context(), "tar", "-C", filepath.Dir(home), "-I", "gzip -1", "-cf", base,
		filepath.Base(home)).CombinedOutput()
	require.NoError(t, err, "%s", output)
	clitest.MustRun(t, "tarball", dir, "--base", base, "--out", filepath.Join(t.TempDir(), "patched.tgz"))
	clitest.MustRun(t, "image", dir, "--base", imageOf(t, base),
		"--out", filepath.Join(t.TempDir(), "patched.tar"))

	const storageJar = "libs/kafka-storage-4.1.0.jar"
	stock := clitest.ReadFile(t, home, storageJar)
	clitest.MustRun(t, "install", dir, "--kafka-home", home)
	report, codes := diagnose(t, home)
	assert.Len(t, report.Jars, 3)
	assert.Empty(t, codes)

	require.NoError(t, os.WriteFile(filepath.Join(home, storageJar), []byte(stock), 0o644))
	_, codes = diagnose(t, home)
	assert.Contains(t, codes, "half-patched")
}

// Jars that a user builds from the patched tree identify the patch, but do not claim to be verified.
func TestJarsBuiltFromTheTree(t *testing.T) {
	tier.Shard(t, "sentinel")
	tree := patchedTree(t, importHooksOfOtherModules(t, false), "4.1.0")
	cacheDir, err := cache.Dir()
	require.NoError(t, err)
	compiler := gradle.Compiler{Tree: &source.Tree{FS: os.DirFS(tree)}, CacheDir: cacheDir}
	build := exec.CommandContext(t.Context(), compiler.Launcher(), "--no-daemon", "--offline", "jar")
	build.Dir = tree
	output, err := build.CombinedOutput()
	require.NoError(t, err, "%s", output)

	home := stockHome(t)
	jars, err := filepath.Glob(filepath.Join(tree, "*/build/libs/*.jar"))
	require.NoError(t, err)
	require.Len(t, jars, 2)
	for _, jar := range jars {
		content := clitest.ReadFile(t, jar)
		require.NoError(t, os.WriteFile(filepath.Join(home, "libs", filepath.Base(jar)), []byte(content), 0o644))
		entries, err := zip.NewReader(strings.NewReader(content), int64(len(content)))
		require.NoError(t, err)
		notice, err := fs.ReadFile(entries, bundle.NoticeEntry)
		require.NoError(t, err)
		assert.Contains(t, string(notice), "BrokerFeatures.java")
	}
	report, codes := diagnose(t, home)
	require.NotNil(t, report.Patch)
	assert.NotEmpty(t, report.Patch.Generation)
	assert.Equal(t, []string{"built-elsewhere"}, codes)
}
