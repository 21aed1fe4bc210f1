package versions_test

import (
	"os"
	"strings"
	"testing"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/versions"
)

// The matrix is the list of supported Kafka versions in versions.yaml. A target is a Kafka version combined with a mode
// and a Scala version.

func matrix(t *testing.T) *versions.Matrix {
	t.Helper()
	return readMatrix(t, "testdata/versions.yaml")
}

func readMatrix(t *testing.T, path string) *versions.Matrix {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	m, err := versions.ReadMatrix(text, "versions.yaml")
	require.NoError(t, err)
	return m
}

func names(releases []versions.Release) string {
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
			require.Equal(t, []versions.Mode{versions.Both, versions.ZK, versions.KRaft}, r.Modes, r)
			require.Equal(t, []string{"2.13", "2.12"}, r.Scala, r)
			require.Equal(t, 8, r.ClassRelease, r)
		} else {
			require.Equal(t, []versions.Mode{versions.KRaft}, r.Modes, r)
			require.Equal(t, []string{"2.13"}, r.Scala, r)
			require.Equal(t, 17, r.ClassRelease, r)
		}
	}
}

func TestSelect(t *testing.T) {
	tests := []struct {
		name  string
		exprs []string
		want  string
	}{
		{name: "one release", exprs: []string{"4.1.0"}, want: "4.1.0"},
		{name: "all", exprs: []string{"all"}, want: supported},
		{name: "a range", exprs: []string{">=3.6.2 <3.8"}, want: "3.6.2 3.7.0 3.7.1 3.7.2"},
		{name: "a tilde range", exprs: []string{"~4.1"}, want: "4.1.0 4.1.1 4.1.2"},
		{name: "a minor version", exprs: []string{"3.9"}, want: "3.9.0 3.9.1 3.9.2"},
		{name: "sorted and without duplicates", exprs: []string{"4.3.1", "3.6.2", "4.3.1"}, want: "3.6.2 4.3.1"},
		{name: "overlapping expressions", exprs: []string{">=4.2", "4.3.0"}, want: "4.2.0 4.2.1 4.3.0 4.3.1"},
		{name: "surrounding space", exprs: []string{" 3.6.2 "}, want: "3.6.2"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got, err := matrix(t).Select(test.exprs...)
			require.NoError(t, err)
			require.Equal(t, test.want, names(got))
		})
	}
}

// A version that is not in the matrix (expr) gets the settings of the closest earlier version (like).
func TestUntestedInheritsFromPredecessor(t *testing.T) {
	m := matrix(t)
	tests := []struct {
		name string
		expr string
		like string
	}{
		{name: "a new patch release", expr: "4.1.9", like: "4.1.2"},
		{name: "a new minor release", expr: "4.4.0", like: "4.3.1"},
		{name: "a new major release", expr: "5.0.0", like: "4.3.1"},
		{name: "a leading v", expr: "v4.4.0", like: "4.3.1"},
		{name: "versions compare as numbers", expr: "3.10.0", like: "3.9.2"},
		{name: "after the oldest release", expr: "3.6.3", like: "3.6.2"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got, err := m.Select(test.expr)
			require.NoError(t, err)
			require.Len(t, got, 1)
			like, err := m.Select(test.like)
			require.NoError(t, err)
			require.Equal(t, versions.Untested, got[0].Status)
			require.Equal(t, strings.TrimPrefix(test.expr, "v"), got[0].Tag)
			require.Equal(t, like[0].Modes, got[0].Modes)
			require.Equal(t, like[0].Scala, got[0].Scala)
			require.Equal(t, like[0].ClassRelease, got[0].ClassRelease)
		})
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
	tests := []struct {
		name string
		expr string
		want string
	}{
		{
			name: "an older minor release",
			expr: "3.5.0",
			want: "the patch does not work on Kafka 3.5.0; the oldest supported version is 3.6.2",
		},
		{name: "an older major release", expr: "2.8.1", want: "the oldest supported version is 3.6.2"},
		{
			name: "an empty range",
			expr: ">=5",
			want: `no supported version is in the range ">=5"; supported versions are 3.6.2, `,
		},
		{name: "four numbers", expr: "4.1.0.1", want: "not a version, a range"},
		{name: "an unknown word", expr: "newest", want: "not a version, a range"},
		{name: "nothing", expr: "", want: "not a version, a range"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := matrix(t).Select(test.expr)
			require.ErrorContains(t, err, test.want)
			require.Equal(t, errkind.Invalid, errkind.Of(err))
		})
	}
	_, err := matrix(t).Select()
	require.ErrorContains(t, err, "no Kafka version given")
	require.Equal(t, errkind.Invalid, errkind.Of(err))
}

func TestTargets(t *testing.T) {
	tests := []struct {
		name    string
		version string
		mode    string
		scala   string
		want    string
	}{
		{name: "the defaults", version: "3.7.1", want: "3.7.1-both-minimal"},
		{
			name:    "an explicit mode and Scala version",
			version: "3.7.1",
			mode:    "zk",
			scala:   "2.12",
			want:    "3.7.1-zk-scala2.12-minimal",
		},
		{
			name:    "all modes and Scala versions",
			version: "3.7.1",
			mode:    "all",
			scala:   "all",
			want: "3.7.1-both-minimal 3.7.1-both-scala2.12-minimal 3.7.1-zk-minimal " +
				"3.7.1-zk-scala2.12-minimal 3.7.1-kraft-minimal 3.7.1-kraft-scala2.12-minimal",
		},
		{
			name:    "the default Scala version is not in the name",
			version: "4.1.0",
			mode:    "kraft",
			scala:   "2.13",
			want:    "4.1.0-kraft-minimal",
		},
		{name: "a range", version: "~4.3", want: "4.3.0-kraft-minimal 4.3.1-kraft-minimal"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			targets, err := matrix(t).Targets([]string{test.version}, versions.Variant{Mode: test.mode, Scala: test.scala})
			require.NoError(t, err)
			var got []string
			for _, x := range targets {
				got = append(got, x.String())
			}
			require.Equal(t, test.want, strings.Join(got, " "))
		})
	}
}

func TestTargetErrors(t *testing.T) {
	tests := []struct {
		name    string
		version string
		mode    string
		scala   string
		want    string
	}{
		{name: "ZooKeeper on 4.x", version: "4.1.0", mode: "zk", want: `there is no ZooKeeper mode in Kafka 4.1.0`},
		{name: "both modes on 4.x", version: "4.1.0", mode: "both", want: `expected kraft`},
		{
			name:    "an unknown mode",
			version: "3.7.1",
			mode:    "zookeeper",
			want:    `mode "zookeeper" is not available; expected both, zk, kraft`,
		},
		{
			name:    "Scala 2.12 on 4.x",
			version: "4.1.0",
			scala:   "2.12",
			want:    `Scala version "2.12" is not available; expected 2.13`,
		},
		{name: "an unknown Scala version", version: "3.7.1", scala: "3", want: `expected 2.13, 2.12`},
		{name: "too old a release", version: "3.6.1", want: `the oldest supported version is 3.6.2`},
		{name: "several releases", version: "3.7", want: `match 3 targets; expected one`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := matrix(t).Target(test.version, versions.Variant{Mode: test.mode, Scala: test.scala})
			require.ErrorContains(t, err, test.want)
			require.Equal(t, errkind.Invalid, errkind.Of(err))
		})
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
	_, err := versions.ReadMatrix([]byte(oneRelease), "v.yaml")
	require.NoError(t, err)
	tests := []struct {
		name string
		old  string
		new  string
		want string
	}{
		{name: "an unknown field", old: "  status:", new: "  statsu:", want: "[8:3] unknown field"},
		{
			name: "an incomplete version",
			old:  "version: 4.1.0",
			new:  "version: 4.1",
			want: `v.yaml:2: version "4.1": expected three numbers`,
		},
		{name: "a mode twice", old: "[kraft]", new: "[kraft, kraft]", want: `is listed twice`},
		{
			name: "an unknown mode",
			old:  "[kraft]",
			new:  "[raft]",
			want: `v.yaml:2: 4.1.0: modes: "raft" is none of both, zk, kraft`,
		},
		{name: "no modes", old: "[kraft]", new: "[]", want: `no modes`},
		{name: "an unknown Scala version", old: `["2.13"]`, new: `["3.0"]`, want: `scala: "3.0" is none of 2.13, 2.12`},
		{
			name: "an unknown class file release",
			old:  "class-release: 17",
			new:  "class-release: 11",
			want: "class-release 11: expected 8 or 17",
		},
		{
			name: "a class file release that is no number",
			old:  "class-release: 17",
			new:  "class-release: new",
			want: "[6:18]",
		},
		{name: "an unknown origin", old: "[maven]", new: "[ftp]", want: `sources: "ftp" is none of maven, git`},
		{name: "no tag", old: "  tag: 4.1.0\n", want: "4.1.0: there is no tag"},
		{name: "no status", old: "  status: supported\n", want: "4.1.0: there is no status"},
		{name: "an unknown top-level field", old: "releases:\n", new: "releases: []\nx:\n", want: "unknown field"},
		{name: "no releases", old: oneRelease, new: "releases: []\n", want: "no releases"},
		{
			name: "a release twice",
			old:  oneRelease,
			new:  oneRelease + strings.TrimPrefix(oneRelease, "releases:\n"),
			want: "v.yaml:9: 4.1.0 comes after 4.1.0",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			require.Contains(t, oneRelease, test.old)
			_, err := versions.ReadMatrix([]byte(strings.Replace(oneRelease, test.old, test.new, 1)), "v.yaml")
			require.ErrorContains(t, err, test.want)
			require.ErrorContains(t, err, "v.yaml")
		})
	}
}

func TestAddEntry(t *testing.T) {
	entry := func(v string) string {
		return strings.ReplaceAll(strings.TrimPrefix(oneRelease, "releases:\n"), "4.1.0", v)
	}
	text := []byte("# a comment\nreleases:\n" + entry("4.1.0") + entry("4.3.0"))
	for _, v := range []string{"4.2.0", "4.4.0", "4.0.0"} {
		text = versions.AddEntry(text, semver.MustParse(v), entry(v))
	}
	require.Equal(t,
		"# a comment\nreleases:\n"+entry("4.0.0")+entry("4.1.0")+entry("4.2.0")+entry("4.3.0")+entry("4.4.0"), string(text))
}

func FuzzReadMatrix(f *testing.F) {
	f.Add([]byte(oneRelease))
	f.Add([]byte("releases: [{version: 1.0.0}]"))
	f.Add([]byte("releases:\n- &a {version: 1.0.0, <<: *a}"))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := versions.ReadMatrix(text, "fuzz")
		if err != nil {
			return
		}
		all, err := m.Select(versions.All)
		require.NoError(t, err)
		require.Equal(t, m.Releases, all)
		for _, r := range all {
			target, err := m.Target(r.String(), versions.Variant{})
			require.NoError(t, err)
			require.Equal(t, r, target.Release)
		}
	})
}
