package image_test

import (
	"debug/elf"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/image"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/hosttest"
)

// stockFiles(t, dir) returns the files of a base image with unpatched Kafka jars in dir, and baseOf(t, dir) builds that
// image for amd64 and arm64; see image_test.go.

// Patching makes Kafka's class data sharing (CDS) archive stale, so Build replaces it with a link to the JDK's default
// archive.
func TestBuildLinksDefaultCDSArchive(t *testing.T) {
	r, err := makeImage(t, baseWith(t, append(stockFiles(t, "libs"),
		file{name: "kafka.jsa", content: []byte(hosttest.Core)},
		file{name: "usr/bin/java", link: "/jdk25/bin/java"}, file{name: "jdk25/bin/java"},
		file{name: "jdk25/release", content: []byte(`JAVA_VERSION="25"`)},
		file{name: "jdk17/lib/server/classes.jsa"}, file{name: "jdk25/lib/server/classes.jsa"})), newBundle(t))
	require.NoError(t, err)
	require.Empty(t, r.Images[0].Warnings)
	require.Equal(t, "/jdk25/lib/server/classes.jsa", flatten(t, images(t, r.Index)[0])["kafka.jsa"].Linkname)
}

func TestBuildWarnsAboutMusl(t *testing.T) {
	b := newBundle(t)
	lz4 := repackJar(t, hosttest.Contents{
		"aarch64/a.so":    hosttest.LinkedSharedObject(elf.EM_AARCH64, "libc.so.6"),
		"amd64/a.so":      hosttest.LinkedSharedObject(elf.EM_X86_64, "libc.so.6"),
		"amd64-musl/a.so": hosttest.LinkedSharedObject(elf.EM_X86_64, "libc.musl-x86_64.so.1"),
	})
	files := append(stockFiles(t, "libs"), file{name: "libs/lz4-java-1.8.0.jar", content: lz4},
		file{name: "lib/ld-musl-aarch64.so.1"})
	r, err := makeImage(t, baseWith(t, files), b)
	require.NoError(t, err)
	require.Empty(t, r.Images[0].Warnings)
	require.Contains(t, strings.Join(r.Images[1].Warnings, "\n"), "lz4-java need glibc")

	r, err = makeImage(t, baseWith(t, append(files, file{name: "lib/ld-linux-aarch64.so.1"})), b)
	require.NoError(t, err)
	require.Empty(t, r.Images[1].Warnings, "a base with a glibc loader, as installed by gcompat, needs no warning")
}

func TestBuildAcceptsPluginsUnlessTheyShadow(t *testing.T) {
	files := stockFiles(t, "libs")
	files = append(files, file{name: "libs/plugin/" + hosttest.Core, content: jar(t, files, hosttest.Core).content},
		file{
			name:    "libs/agent.jar",
			content: append([]byte("#!/bin/sh\n"), repackJar(t, hosttest.Contents{"A": ""})...),
		})
	_, err := makeImage(t, baseWith(t, files), newBundle(t))
	require.NoError(t, err)
	_, err = makeImage(t, baseWith(t, append(files, file{name: "libs/plugin/kafka/Kafka.class"})), newBundle(t))
	require.ErrorContains(t, err, "2 files with the classes")
}

// The classes of the test bundle need Java 8.
func TestBuildChecksTheJavaVersion(t *testing.T) {
	tests := []struct {
		name     string
		java     string
		version  string
		want     errkind.Kind
		warnings int
	}{
		{name: "Java 8 is accepted", java: "jdk/bin/java", version: "1.8.0_412"},
		{name: "Java 7 is refused", java: "jdk/bin/java", version: "1.7.0_80", want: errkind.Refused},
		{name: "a Java 7 JRE inside a JDK is refused", java: "jdk/jre/bin/java", version: "1.7.0_80", want: errkind.Refused},
		{
			name:     "a wrapper script hides the version and causes a warning",
			java:     "opt/bin/java",
			version:  "1.7.0_80",
			warnings: 1,
		},
		{name: "an unparsable version causes a warning", java: "jdk/bin/java", version: "latest", warnings: 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			base := baseWith(t, append(stockFiles(t, "libs"),
				file{name: "usr/bin/java", link: "/" + test.java},
				file{name: test.java},
				file{name: "jdk/release", content: fmt.Appendf(nil, "JAVA_VERSION=%q\n", test.version)}))

			r, err := makeImage(t, base, newBundle(t))

			require.Equal(t, test.want, errkind.Of(err), "%v", err)
			if err == nil {
				require.Len(t, r.Images[0].Warnings, test.warnings)
			}
		})
	}
}

func TestBuildChecksTheArchitectureOfPrograms(t *testing.T) {
	outcomes := map[elf.Machine]errkind.Kind{elf.EM_AARCH64: errkind.Of(nil), elf.EM_X86_64: errkind.Refused}
	for _, program := range []string{"usr/bin/java", "bin/sh"} {
		for machine, want := range outcomes {
			files := append(stockFiles(t, "libs"),
				file{name: program, link: "/opt/program"},
				file{name: "opt/program", content: []byte(hosttest.SharedObject(machine))})
			base := &image.Base{}
			base.Images = append(base.Images, newBaseImage(t, "linux/arm64", files))

			_, err := makeImage(t, base, newBundle(t))

			require.Equal(t, want, errkind.Of(err), "%s for %s: %v", program, machine, err)
			if err != nil {
				require.ErrorContains(t, err, "/opt/program")
			}
		}
	}
}
