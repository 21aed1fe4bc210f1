package deploy

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestTarball patches a distribution assembled from the published jars, extracts it with tar, and starts a broker from
// it. It also replaces lz4-java with an artifact from another Maven group, and checks that the broker uses it.
func TestTarball(t *testing.T) {
	tier.Shard(t, "deploy")
	bundle := framework.Bundle(t, framework.Version)
	home := t.TempDir()
	t.Chdir(t.TempDir())
	name := "kafka_2.13-" + framework.Version
	stock := framework.CopyStockJars(t, framework.Version, filepath.Join(name, "libs"))
	launcher := fmt.Sprintf("#!/bin/sh\nexec '%s' \"$@\"\n", framework.Stock(t, framework.Version).JDK.Tool("java"))
	require.NoError(t, os.WriteFile(filepath.Join(name, "launch"), []byte(launcher), 0o755))
	framework.Exec(t, "tar", "-czf", "stock.tgz", name)

	command := []string{"tarball", bundle, "--base", "stock.tgz", "--out", "patched.tgz", "--replace-library"}
	refused := clitest.Run(t, append(command, "com.fasterxml.jackson.core:jackson-core:2.13.5", "--allow-downgrade")...)
	require.Equal(t, exit.Refused, refused.Code, refused.Output())
	require.Contains(t, refused.Stderr, "uses the missing com.fasterxml.jackson.core.")
	require.NoFileExists(t, "patched.tgz")
	clitest.MustRun(t, append(command, "at.yawk.lz4:lz4-java:1.10.2")...)

	framework.Exec(t, "tar", "-xzf", "patched.tgz", "-C", home, "--strip-components=1")
	require.True(t, doctor(t, home).Patched)
	classpath, err := filepath.Glob(filepath.Join(home, "libs", "*"))
	require.NoError(t, err)
	require.Len(t, classpath, len(stock))
	f := framework.Start(t, localtest.Spec{
		Brokers:   1,
		Voters:    1,
		Classpath: classpath,
		Java:      filepath.Join(home, "launch"),
	})
	f.Set("observer.broker.ids", "")
	f.AwaitLogLine(1, patchedLine)

	f.Create("compressed", []int32{1}, "compression.type=lz4")
	client := f.Client()
	require.NoError(t, f.Produce(client, "compressed", "0", framework.RecordSize))
	f.RequireSequence("compressed", 1)
	if runtime.GOOS == "linux" { // lz4-java silently falls back to Java if its library does not load
		process := fmt.Sprint("/proc/", f.Cluster.Node(1).PID())
		require.Contains(t, clitest.ReadFile(t, process, "maps"), "liblz4-java")
		require.Contains(t, openFiles(t, process), "lz4-java-1.10.2.jar")
	}
	t.Run("verify", func(t *testing.T) { requireVerified(t, home) })
	t.Run("the SBOM agrees with syft", func(t *testing.T) { requireSyftAgrees(t, home) })
}

// requireVerified runs 'verify' on patched.tgz, which is extracted to home. It also runs it on copies in which the
// recorded JDK or the client jar was changed.
func requireVerified(t *testing.T, home string) {
	var result struct{ Unverified []string }
	verified := clitest.Run(t, "verify", "patched.tgz", "-o", "json")
	require.Equal(t, exit.Done, verified.Code, verified.Output())
	require.NoError(t, json.Unmarshal([]byte(verified.Stdout), &result))
	require.Subset(t, []string{"lz4-java-1.10.2.jar"}, result.Unverified)

	require.NoError(t, os.CopyFS("forged", os.DirFS(home)))
	for jdk, want := range map[string]int{"99": exit.Failed, "none": exit.Integrity} {
		var statement bundle.Statement
		statement.Predicate.BuildDefinition.Internal.JDK.Version = jdk
		text, err := json.Marshal(statement)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile("forged/observer-patch/"+bundle.ProvenanceFile, text, 0o644))
		framework.Exec(t, "tar", "-I", "gzip -1", "-cf", "forged.tgz", "forged")

		failed := clitest.Run(t, "verify", "forged.tgz")
		require.Equal(t, want, failed.Code, failed.Output())
		require.Contains(t, failed.Stderr, jdk)
	}
	require.NoError(t, os.RemoveAll("forged/observer-patch"))

	other, err := filepath.Glob("forged/libs/lz4-java-*.jar")
	require.NoError(t, err)
	require.NoError(t, os.Rename(other[0], "forged/libs/kafka-clients-"+framework.Version+".jar"))
	framework.Exec(t, "tar", "-czf", "forged.tgz", "forged")

	for _, tarball := range []string{"stock.tgz", "forged.tgz"} {
		refused := clitest.Run(t, "verify", tarball)
		require.Equal(t, exit.Integrity, refused.Code, refused.Output())
	}
}

// openFiles returns the base names of the files that a process, given as its directory in /proc, has open.
func openFiles(t *testing.T, process string) (names []string) {
	t.Helper()
	descriptors, err := os.ReadDir(filepath.Join(process, "fd"))
	require.NoError(t, err)
	for _, descriptor := range descriptors {
		target, err := os.Readlink(filepath.Join(process, "fd", descriptor.Name()))
		if errors.Is(err, os.ErrNotExist) { // closed in the meantime
			continue
		}
		require.NoError(t, err)
		names = append(names, filepath.Base(target))
	}
	return names
}

// requireSyftAgrees compares the artifacts and versions in the SBOM of an extracted tarball with those that syft finds.
// Groups are not compared, because syft guesses them for jars without a POM.
func requireSyftAgrees(t *testing.T, home string) {
	t.Helper()
	syft := tier.Program(t, framework.RepositoryPath(t, "bin/tools/syft"))
	artifacts := func(document string) []string {
		var bom cdx.BOM
		require.NoError(t, json.Unmarshal([]byte(document), &bom))
		return lo.Uniq(lo.FilterMap(*bom.Components, func(c cdx.Component, _ int) (string, bool) {
			return c.Name + "@" + c.Version, strings.HasPrefix(c.PackageURL, "pkg:maven/")
		}))
	}
	t.Setenv("SYFT_CHECK_FOR_APP_UPDATE", "false")
	found := artifacts(framework.Exec(t, syft, "scan", "dir:"+filepath.Join(home, "libs"), "-o", "cyclonedx-json@1.6"))
	require.Contains(t, found, "lz4-java@1.10.2")

	// syft cannot see the libraries that are relocated into kafka-clients.
	listed := lo.Reject(artifacts(clitest.ReadFile(t, home, "observer-patch/sbom.cdx.json")), func(a string, _ int) bool {
		isShaded := strings.HasPrefix(a, "protobuf-java@") || strings.HasPrefix(a, "opentelemetry-proto@")
		return isShaded && !slices.Contains(found, a)
	})
	require.ElementsMatch(t, found, listed)
}
