package jar_test

import (
	"archive/zip"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/report"
	"observer-patch/test/framework/tier"
)

// nativeJar is a jar with native libraries, and the Kafka versions that depend on it.
type nativeJar struct {
	path     string
	natives  []jar.Native
	releases []string
}

func TestReleaseNativesSupportARM64(t *testing.T) {
	requireARM64(t, nativeJarsOf(t, "4.1.0"))
}

// This test downloads the libraries of every Kafka version, and keeps the table in the documentation up to date.
func TestEveryReleaseNativesSupportARM64(t *testing.T) {
	tier.Shard(t, "sentinel")
	versions := slices.SortedFunc(maps.Keys(maventest.Lock(t).Releases), func(a, b string) int {
		return semver.MustParse(a).Compare(semver.MustParse(b))
	})
	nativeJars := nativeJarsOf(t, versions...)
	requireARM64(t, nativeJars)

	table := report.NewTable("jar", "releases", "Linux on aarch64", "C library", "highest GLIBC", "LOAD alignment",
		"for Linux in all", "not for Linux")
	for _, file := range slices.Sorted(maps.Keys(nativeJars)) {
		table.Row(row(file, nativeJars[file])...)
	}
	golden.AssertBlock(t, "../../../docs/maintain/architecture.md", "natives", table.String())
}

// nativeJarsOf returns the jars with native libraries on the class paths of the given Kafka versions, keyed by file
// name. The name is a sufficient key, because versions.lock has one digest for each name.
func nativeJarsOf(t *testing.T, versions ...string) map[string]*nativeJar {
	t.Helper()
	lock := maventest.Lock(t)
	jars := map[string]*nativeJar{}
	for _, version := range versions {
		isNew := func(c maven.Coordinates) bool {
			known := jars[c.File()]
			return known == nil || !slices.Contains(known.releases, version)
		}
		for scala := range lock.Releases[version].Scalac {
			for _, artifact := range maventest.Resolve(t.Context(), t, version, "classpath/"+scala, isNew) {
				file := artifact.Coordinates.File()
				if jars[file] == nil {
					jars[file] = inspect(t, artifact.Path)
				}
				jars[file].releases = append(jars[file].releases, version)
			}
		}
	}
	maps.DeleteFunc(jars, func(_ string, c *nativeJar) bool { return len(c.natives) == 0 })

	for _, version := range versions {
		for _, codec := range []string{"lz4-java-", "snappy-java-", "zstd-jni-"} {
			found := lo.PickBy(jars, func(file string, c *nativeJar) bool {
				return strings.HasPrefix(file, codec) && slices.Contains(c.releases, version)
			})
			require.Len(t, found, 1, "%s has one %s", version, codec)
		}
	}
	return jars
}

func requireARM64(t *testing.T, nativeJars map[string]*nativeJar) {
	t.Helper()
	require.NotEmpty(t, nativeJars)
	for file, c := range nativeJars {
		require.NoError(t, jar.CheckARM64(c.natives, "2.26"), file)
		others := slices.DeleteFunc(slices.Clone(c.natives), jar.Native.ARM64)
		require.Error(t, jar.CheckARM64(others, "2.26"), "%s without its aarch64 library", file)
	}
}

// inspect finds a jar's native libraries by file extension, and checks that no other entry is a native library.
func inspect(t *testing.T, file string) *nativeJar {
	t.Helper()
	c := &nativeJar{path: file}
	var err error
	c.natives, err = jar.Natives(file)
	require.NoError(t, err)
	z, err := zip.OpenReader(file)
	require.NoError(t, err)
	defer func() { require.NoError(t, z.Close()) }()
	for _, e := range z.File {
		if e.UncompressedSize64 < 4 || strings.HasSuffix(e.Name, ".class") ||
			slices.ContainsFunc(c.natives, func(n jar.Native) bool { return n.Path == e.Name }) {
			continue
		}
		in, err := e.Open()
		require.NoError(t, err)
		magic := make([]byte, 4)
		_, err = io.ReadFull(in, magic)
		require.NoError(t, err)
		require.NoError(t, in.Close())
		require.NotEqual(t, "\x7fELF", string(magic), "%s in %s is ELF and was not found by its name", e.Name, file)
	}
	return c
}

func row(file string, c *nativeJar) []any {
	linux := 0
	var arm []jar.Native
	traps := map[string]int{}
	for _, n := range c.natives {
		switch {
		case n.ARM64():
			arm = append(arm, n)
			linux++
		case n.Linux():
			linux++
		case n.Libc == "android":
			traps[fmt.Sprintf("elf in %s, aligned to %#x", path.Base(path.Dir(n.Path)), n.Align)]++
		default:
			traps[n.Format]++
		}
	}
	column := func(of func(jar.Native) string) string {
		var out []string
		for _, n := range arm {
			out = append(out, of(n))
		}
		return strings.Join(out, "<br>")
	}
	var others []string
	for _, name := range slices.Sorted(maps.Keys(traps)) {
		others = append(others, fmt.Sprintf("%d %s", traps[name], name))
	}
	return []any{
		file,
		strings.Join(c.releases, " "),
		column(func(n jar.Native) string { return "`" + n.Path + "`" }),
		column(func(n jar.Native) string { return n.Libc }),
		column(func(n jar.Native) string { return n.Glibc }),
		column(func(n jar.Native) string { return fmt.Sprintf("%#x", n.Align) }),
		linux,
		strings.Join(others, ", "),
	}
}
