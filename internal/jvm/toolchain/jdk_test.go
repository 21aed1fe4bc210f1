package toolchain

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/test/framework/tier"
)

// fakeJDK makes a directory that looks like a JDK of that version.
func fakeJDK(t *testing.T, dir, version string) string {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "bin"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "bin", "javac"), []byte("#!/bin/sh\n"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "release"),
		[]byte("IMPLEMENTOR=\"Maker\"\nJAVA_VERSION=\""+version+"\"\nSOURCE=\"x\"\n"), 0o644))
	real, err := filepath.EvalSymlinks(dir)
	require.NoError(t, err)
	return real
}

// setJDKEnv sets the given JDK lookup variables and clears the others.
func setJDKEnv(t *testing.T, env map[string]string) {
	t.Helper()
	for _, name := range []string{"JAVA_HOME", "PATH"} {
		t.Setenv(name, env[name])
	}
}

func TestFindJDKSearchOrder(t *testing.T) {
	root := t.TempDir()
	j25 := fakeJDK(t, filepath.Join(root, "home25"), "25.0.3")
	j17 := fakeJDK(t, filepath.Join(root, "home17"), "17.0.15")
	jvm17 := fakeJDK(t, filepath.Join(root, "jvm", "java-17"), "17.0.2")
	path17 := fakeJDK(t, filepath.Join(root, "path17"), "17.0.9")
	fakeJDK(t, filepath.Join(root, "jvm", "java-8"), "1.8.0_412")
	links := filepath.Join(root, "links")
	require.NoError(t, os.Mkdir(links, 0o755))
	require.NoError(t, os.Symlink(filepath.Join(path17, "bin", "javac"), filepath.Join(links, "javac")))
	require.NoError(t, os.Symlink(jvm17, filepath.Join(root, "jvm", "default")))
	patterns := []string{filepath.Join(root, "jvm", "*"), filepath.Join(root, "nothing", "*")}

	tests := []struct {
		name   string
		env    map[string]string
		scalac string
		want   string
	}{
		{
			name:   "JAVA_HOME first",
			env:    map[string]string{"JAVA_HOME": j17, "PATH": links},
			scalac: "2.13.11",
			want:   j17,
		},
		{
			name:   "JAVA_HOME of another version",
			env:    map[string]string{"JAVA_HOME": j25, "PATH": links},
			scalac: "2.13.11",
			want:   path17,
		},
		{name: "javac on PATH is a link", env: map[string]string{"PATH": links}, scalac: "2.13.11", want: path17},
		{name: "known directories", env: map[string]string{"PATH": root}, scalac: "2.13.11", want: jvm17},
		{
			name:   "JAVA_HOME that is not there",
			env:    map[string]string{"JAVA_HOME": root + "/none"},
			scalac: "2.13.11",
			want:   jvm17,
		},
		{
			name:   "a recent scalac runs on JDK 25",
			env:    map[string]string{"JAVA_HOME": j25},
			scalac: "2.13.18",
			want:   j25,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			setJDKEnv(t, test.env)
			jdk, err := findJDK(JDKRequirement{Scalac: test.scalac}, patterns)
			require.NoError(t, err)
			want, err := filepath.EvalSymlinks(test.want)
			require.NoError(t, err)
			require.Equal(t, want, jdk.Home)
			require.True(t, jdk.Supported)
			require.Equal(t, "Maker", jdk.Vendor)
			require.Equal(t, filepath.Join(want, "bin", "javac"), jdk.Tool("javac"))
		})
	}
}

func TestFindJDKErrorListsCandidates(t *testing.T) {
	setJDKEnv(t, nil)
	root := t.TempDir()
	fakeJDK(t, filepath.Join(root, "jvm", "java-25"), "25.0.3")
	fakeJDK(t, filepath.Join(root, "jvm", "odd"), "early")
	_, err := findJDK(JDKRequirement{Scalac: "2.13.11"}, []string{filepath.Join(root, "jvm", "*")})
	require.ErrorContains(t, err, "JDK 17 or 21 is required for this Kafka version (scalac 2.13.11)")
	require.ErrorContains(t, err, "JDK 25.0.3 Maker in ")
	require.ErrorContains(t, err, `JAVA_VERSION "early"`)
	require.Contains(t, errkind.Remedies(err), otherJDK)
	_, err = findJDK(JDKRequirement{Scalac: "2.13.11"}, nil)
	require.ErrorContains(t, err, "contain no JDK")
}

func TestFindJDKUnsupportedHome(t *testing.T) {
	root := t.TempDir()
	j25 := fakeJDK(t, filepath.Join(root, "j25"), "25.0.3")
	fakeJDK(t, filepath.Join(root, "jvm", "java-17"), "17.0.15")
	patterns := []string{filepath.Join(root, "jvm", "*")}

	_, err := findJDK(JDKRequirement{Scalac: "2.13.11", Home: j25}, patterns)
	require.ErrorContains(t, err, "but --jdk is JDK 25.0.3")
	require.Equal(t, errkind.Invalid, errkind.Of(err))

	jdk, err := findJDK(JDKRequirement{Scalac: "2.13.11", Home: j25, AnyVersion: true}, patterns)
	require.NoError(t, err)
	require.Equal(t, 25, jdk.Major)
	require.False(t, jdk.Supported)

	_, err = findJDK(JDKRequirement{Scalac: "2.13.11", Home: root}, patterns)
	require.ErrorContains(t, err, "is not a JDK: expected bin/javac")
	require.Equal(t, errkind.Invalid, errkind.Of(err))
}

// Each case reaches the real JDK of this machine in a way that also works for mvn.
func TestFindJDKBehindLinksAndScripts(t *testing.T) {
	tier.Full(t)
	want, err := FindJDK(JDKRequirement{Scalac: OldestScalac})
	require.NoError(t, err)

	script := func(tool string) *fstest.MapFile {
		return &fstest.MapFile{Mode: 0o755, Data: []byte("#!/bin/sh\nexec '" + want.Tool(tool) + `' "$@"`)}
	}
	root := t.TempDir()
	require.NoError(t, os.CopyFS(root, fstest.MapFS{
		"homebrew/bin/javac":   {Mode: os.ModeSymlink, Data: []byte(want.Tool("javac"))},
		"17.jdk/Contents/Home": {Mode: os.ModeSymlink, Data: []byte(want.Home)},
		"usr/bin/javac":        script("javac"),
		"shims/javac":          script("javac"),
		"broken/javac":         {Mode: 0o755, Data: []byte("#!/bin/sh\nexit 1")},
		"maven/mvn":            script("java"),
	}))
	t.Chdir(root)

	tests := []struct{ name, javaHome, path, flag string }{
		{name: "JAVA_HOME contains links, as with Homebrew", javaHome: root + "/homebrew"},
		{name: "JAVA_HOME contains launchers, as /usr on macOS", javaHome: root + "/usr"},
		{name: "JAVA_HOME is relative", javaHome: "homebrew"},
		{name: "the flag accepts what JAVA_HOME accepts", flag: "homebrew"},
		{name: "the flag accepts a macOS bundle", flag: "17.jdk"},
		{name: "a version manager is on PATH", path: root + "/broken:" + root + "/shims"},
		{name: "only mvn knows the JDK", path: root + "/maven"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			setJDKEnv(t, map[string]string{"JAVA_HOME": test.javaHome, "PATH": test.path})
			jdk, err := findJDK(JDKRequirement{Home: test.flag}, nil)
			require.NoError(t, err)
			require.Equal(t, want, jdk)
		})
	}
}

func TestFindJDKAnyVersion(t *testing.T) {
	root := t.TempDir()
	setJDKEnv(t, map[string]string{"JAVA_HOME": fakeJDK(t, filepath.Join(root, "8"), "1.8.0_412")})
	_, err := findJDK(JDKRequirement{}, nil)
	require.ErrorContains(t, err, "JDK 17, 21 or 25 is required")
	require.Contains(t, errkind.Remedies(err), anyJDK)

	jdk, err := findJDK(JDKRequirement{AnyVersion: true}, nil)
	require.NoError(t, err)
	require.Equal(t, 8, jdk.Major)
	require.False(t, jdk.Supported)

	jdk, err = findJDK(JDKRequirement{AnyVersion: true}, []string{fakeJDK(t, filepath.Join(root, "21"), "21.0.4")})
	require.NoError(t, err)
	require.Equal(t, 21, jdk.Major)
	require.True(t, jdk.Supported)
}

func TestFindJDKRecordedVersion(t *testing.T) {
	setJDKEnv(t, nil)
	root := t.TempDir()
	for _, version := range []string{"17.0.15", "21.0.9", "23"} {
		fakeJDK(t, filepath.Join(root, version), version)
	}
	patterns := []string{filepath.Join(root, "*")}
	jdk, err := findJDK(JDKRequirement{Recorded: "21.0.4"}, patterns)
	require.NoError(t, err)
	require.Equal(t, "21.0.9", jdk.Version)

	for message, want := range map[string]JDKRequirement{
		"JDK 25 is required to verify": {Recorded: "25.0.1"},
		"JDK 25 is required":           {Recorded: "25.0.1", AnyVersion: true},
		"but --jdk is JDK 17.0.15":     {Recorded: "21.0.4", Home: filepath.Join(root, "17.0.15"), AnyVersion: true},
		"were built with JDK 23":       {Recorded: "23"},
	} {
		_, err := findJDK(want, patterns)
		require.ErrorContains(t, err, message)
		require.NotEqual(t, errkind.Integrity, errkind.Of(err), "a missing JDK must not be reported as tampering")
	}

	jdk, err = findJDK(JDKRequirement{Recorded: "23", AnyVersion: true}, patterns)
	require.NoError(t, err)
	require.Equal(t, 23, jdk.Major)
	require.False(t, jdk.Supported)
}

func TestFindJDKPreferred(t *testing.T) {
	root := t.TempDir()
	j17 := fakeJDK(t, filepath.Join(root, "17"), "17.0.15")
	fakeJDK(t, filepath.Join(root, "21"), "21.0.4")
	fakeJDK(t, filepath.Join(root, "8"), "1.8.0_412")
	setJDKEnv(t, map[string]string{"JAVA_HOME": j17})
	tests := []struct {
		name        string
		requirement JDKRequirement
		wantMajor   int
	}{
		{name: "the preferred JDK is used if installed", requirement: JDKRequirement{Preferred: 21}, wantMajor: 21},
		{name: "a preferred JDK that is too old is ignored", requirement: JDKRequirement{Preferred: 8}, wantMajor: 17},
		{name: "a preferred JDK that is not installed is ignored", requirement: JDKRequirement{Preferred: 25}, wantMajor: 17},
		{name: "an explicit home wins", requirement: JDKRequirement{Preferred: 21, Home: j17}, wantMajor: 17},
		{name: "a recorded JDK wins", requirement: JDKRequirement{Preferred: 21, Recorded: "17.0.1"}, wantMajor: 17},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			jdk, err := findJDK(test.requirement, []string{filepath.Join(root, "*")})
			require.NoError(t, err)
			require.Equal(t, test.wantMajor, jdk.Major)
		})
	}
}

func TestAdviceFitsThePackageManager(t *testing.T) {
	tests := []struct {
		manager string
		missing Package
		want    string
	}{
		{manager: "apt-get", missing: jdkPackage([]int{17, 21, 25}), want: "apt-get install default-jdk-headless"},
		{manager: "apt-get", missing: jdkPackage([]int{21, 25}), want: "apt-get install openjdk-21-jdk-headless"},
		{manager: "brew", missing: jdkPackage([]int{17, 21}), want: "brew install openjdk@17"},
		{manager: "dnf", missing: MavenPackage, want: "dnf install maven"},
		{manager: "apk", missing: MavenPackage, want: "this system's package manager"},
	}
	for _, test := range tests {
		bin := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(bin, test.manager), nil, 0o755))
		t.Setenv("PATH", bin)
		require.Contains(t, test.missing.Advice(), test.want)
	}
}
