package release_test

import (
	"os"
	"strings"
	"testing"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/release"
)

func matrix(t *testing.T) *release.Matrix {
	t.Helper()
	return readMatrix(t, "testdata/versions.yaml")
}

func readMatrix(t *testing.T, path string) *release.Matrix {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	m, err := release.ReadMatrix(text, "versions.yaml")
	require.NoError(t, err)
	return m
}

func names(releases []release.Release) string {
	var out []string
	for _, r := range releases {
		out = append(out, r.String())
	}
	return strings.Join(out, " ")
}

const supported = "3.6.2 3.7.0 3.7.1 3.7.2 3.8.0 3.8.1 3.9.0 3.9.1 3.9.2 4.0.0 4.0.1 4.0.2 4.1.0 4.1.1 4.1.2 4.2.0 " +
	"4.2.1 4.3.0 4.3.1"

func TestMatrixReleasesAndModes(t *testing.T) {
	m := readMatrix(t, "../../../versions.yaml")
	require.Subset(t, strings.Fields(names(m.Releases)), strings.Fields(supported), "releases are only ever added")
	for _, r := range m.Releases {
		if r.Version.Major() == 3 {
			require.Equal(t, []release.Mode{release.Both, release.ZK, release.KRaft}, r.Modes, r)
			require.Equal(t, []string{"2.13", "2.12"}, r.Scala, r)
			require.Equal(t, 8, r.ClassRelease, r)
		} else {
			require.Equal(t, []release.Mode{release.KRaft}, r.Modes, r)
			require.Equal(t, []string{"2.13"}, r.Scala, r)
			require.Equal(t, 17, r.ClassRelease, r)
		}
	}
}

func TestSelect(t *testing.T) {
	for _, c := range []struct {
		exprs []string
		want  string
	}{
		{[]string{"4.1.0"}, "4.1.0"},
		{[]string{"all"}, supported},
		{[]string{">=3.6.2 <3.8"}, "3.6.2 3.7.0 3.7.1 3.7.2"},
		{[]string{"~4.1"}, "4.1.0 4.1.1 4.1.2"},
		{[]string{"3.9"}, "3.9.0 3.9.1 3.9.2"},
		{[]string{"4.3.1", "3.6.2", "4.3.1"}, "3.6.2 4.3.1"},
		{[]string{">=4.2", "4.3.0"}, "4.2.0 4.2.1 4.3.0 4.3.1"},
		{[]string{" 3.6.2 "}, "3.6.2"},
	} {
		got, err := matrix(t).Select(c.exprs...)
		require.NoError(t, err, c.exprs)
		require.Equal(t, c.want, names(got), c.exprs)
	}
}

func TestUntestedInheritsFromPredecessor(t *testing.T) {
	m := matrix(t)
	for _, c := range []struct{ expr, like string }{
		{"4.1.9", "4.1.2"}, {"4.4.0", "4.3.1"}, {"5.0.0", "4.3.1"}, {"v4.4.0", "4.3.1"}, {"3.10.0", "3.9.2"},
		{"3.6.3", "3.6.2"},
	} {
		got, err := m.Select(c.expr)
		require.NoError(t, err, c.expr)
		require.Len(t, got, 1)
		like, err := m.Select(c.like)
		require.NoError(t, err)
		require.Equal(t, release.Untested, got[0].Status)
		require.Equal(t, strings.TrimPrefix(c.expr, "v"), got[0].Tag)
		require.Equal(t, like[0].Modes, got[0].Modes, c.expr)
		require.Equal(t, like[0].Scala, got[0].Scala, c.expr)
		require.Equal(t, like[0].ClassRelease, got[0].ClassRelease, c.expr)
	}
	got, err := m.Select("4.4.0", "4.3.1", "4.4.0")
	require.NoError(t, err)
	require.Equal(t, "4.3.1 4.4.0", names(got))
	got, err = m.Select("latest")
	require.NoError(t, err)
	require.Equal(t, "4.3.1", names(got))
	require.Equal(t, "supported", got[0].Status)
}

func TestSelectNoMatch(t *testing.T) {
	for _, c := range []struct{ expr, want string }{
		{"3.5.0", "the patch does not work on Kafka 3.5.0; the oldest release is 3.6.2"},
		{"2.8.1", "the oldest release is 3.6.2"},
		{">=5", `no release is in the range ">=5"; supported releases are 3.6.2, `},
		{"4.1.0.1", "not a version, a range"},
		{"newest", "not a version, a range"},
		{"", "not a version, a range"},
	} {
		_, err := matrix(t).Select(c.expr)
		require.ErrorContains(t, err, c.want, c.expr)
		require.Equal(t, errkind.Invalid, errkind.Of(err), c.expr)
	}
	_, err := matrix(t).Select()
	require.ErrorContains(t, err, "no release named")
	require.Equal(t, errkind.Invalid, errkind.Of(err))
}

func TestTargets(t *testing.T) {
	for _, c := range []struct {
		version, mode, scala string
		want                 string
	}{
		{"3.7.1", "", "", "3.7.1-both"},
		{"3.7.1", "zk", "2.12", "3.7.1-zk-scala2.12"},
		{
			"3.7.1", "all", "all",
			"3.7.1-both 3.7.1-both-scala2.12 3.7.1-zk 3.7.1-zk-scala2.12 3.7.1-kraft 3.7.1-kraft-scala2.12",
		},
		{"4.1.0", "kraft", "2.13", "4.1.0-kraft"},
		{"~4.3", "", "", "4.3.0-kraft 4.3.1-kraft"},
	} {
		targets, err := matrix(t).Targets([]string{c.version}, c.mode, c.scala)
		require.NoError(t, err)
		var got []string
		for _, x := range targets {
			got = append(got, x.String())
		}
		require.Equal(t, c.want, strings.Join(got, " "))
	}
}

func TestTargetErrors(t *testing.T) {
	for _, c := range []struct{ version, mode, scala, want string }{
		{"4.1.0", "zk", "", `there is no ZooKeeper mode in Kafka 4.1.0`},
		{"4.1.0", "both", "", `expected kraft`},
		{"3.7.1", "zookeeper", "", `mode "zookeeper" is not available; expected both, zk, kraft`},
		{"4.1.0", "", "2.12", `Scala version "2.12" is not available; expected 2.13`},
		{"3.7.1", "", "3", `expected 2.13, 2.12`},
		{"3.6.1", "", "", `the oldest release is 3.6.2`},
		{"3.7", "", "", `match 3 targets; expected one`},
	} {
		_, err := matrix(t).Target(c.version, c.mode, c.scala)
		require.ErrorContains(t, err, c.want)
		require.Equal(t, errkind.Invalid, errkind.Of(err))
	}
}

const oneRelease = `releases:
- version: 4.1.0
  tag: 4.1.0
  modes: [kraft]
  scala: ["2.13"]
  class-release: 17
  sources: [maven]
  status: supported
`

func TestReadMatrixErrors(t *testing.T) {
	_, err := release.ReadMatrix([]byte(oneRelease), "v.yaml")
	require.NoError(t, err)
	for _, c := range []struct{ old, new, want string }{
		{"  status:", "  statsu:", "[8:3] unknown field"},
		{"version: 4.1.0", "version: 4.1", `v.yaml:2: version "4.1": expected three numbers`},
		{"[kraft]", "[kraft, kraft]", `is listed twice`},
		{"[kraft]", "[raft]", `v.yaml:2: 4.1.0: modes: "raft" is none of both, zk, kraft`},
		{"[kraft]", "[]", `no modes`},
		{`["2.13"]`, `["3.0"]`, `scala: "3.0" is none of 2.13, 2.12`},
		{"class-release: 17", "class-release: 11", "class-release 11: expected 8 or 17"},
		{"class-release: 17", "class-release: new", "[6:18]"},
		{"[maven]", "[ftp]", `sources: "ftp" is none of maven, git`},
		{"  tag: 4.1.0\n", "", "4.1.0: there is no tag"},
		{"  status: supported\n", "", "4.1.0: there is no status"},
		{"releases:\n", "releases: []\nx:\n", "unknown field"},
		{oneRelease, "releases: []\n", "no releases"},
		{oneRelease, oneRelease + strings.TrimPrefix(oneRelease, "releases:\n"), "v.yaml:9: 4.1.0 comes after 4.1.0"},
	} {
		require.Contains(t, oneRelease, c.old)
		_, err := release.ReadMatrix([]byte(strings.Replace(oneRelease, c.old, c.new, 1)), "v.yaml")
		require.ErrorContains(t, err, c.want)
		require.ErrorContains(t, err, "v.yaml")
	}
}

func TestAddEntry(t *testing.T) {
	entry := func(v string) string {
		return strings.ReplaceAll(strings.TrimPrefix(oneRelease, "releases:\n"), "4.1.0", v)
	}
	text := []byte("# a comment\nreleases:\n" + entry("4.1.0") + entry("4.3.0"))
	for _, v := range []string{"4.2.0", "4.4.0", "4.0.0"} {
		text = release.AddEntry(text, semver.MustParse(v), entry(v))
	}
	require.Equal(t,
		"# a comment\nreleases:\n"+entry("4.0.0")+entry("4.1.0")+entry("4.2.0")+entry("4.3.0")+entry("4.4.0"), string(text))
}

func FuzzReadMatrix(f *testing.F) {
	f.Add([]byte(oneRelease))
	f.Add([]byte("releases: [{version: 1.0.0}]"))
	f.Add([]byte("releases:\n- &a {version: 1.0.0, <<: *a}"))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := release.ReadMatrix(text, "fuzz")
		if err != nil {
			return
		}
		all, err := m.Select(release.All)
		require.NoError(t, err)
		require.Equal(t, m.Releases, all)
		for _, r := range all {
			target, err := m.Target(r.String(), "", "")
			require.NoError(t, err)
			require.Equal(t, r, target.Release)
		}
	})
}
