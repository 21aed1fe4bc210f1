package bundle

import (
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/upstream/maven"
)

// MaxGlibc is the highest glibc version that a native library may require. Amazon Linux 2, the oldest supported arm64
// system, ships this version.
const MaxGlibc = "2.26"

// Natives maps the Maven coordinates of a jar to its native libraries. Jars without any are omitted.
type Natives map[string][]jar.Native

// Artifacts returns the artifact ids of the jars, such as "zstd-jni", sorted.
func (n Natives) Artifacts() []string {
	var ids []string
	for coordinates := range n {
		ids = append(ids, strings.Split(coordinates, ":")[1])
	}
	slices.Sort(ids)
	return ids
}

// DistributionNatives renders the [NativesFile] of an image or tarball. Its keys are paths, because not every jar
// there has coordinates.
func DistributionNatives(jars []Library) ([]byte, error) {
	byPath := map[string][]jar.Native{}
	for _, l := range jars {
		if len(l.Natives) > 0 {
			byPath[l.Path] = l.Natives
		}
	}
	return marshalJSON(byPath)
}

// CheckARM64 lists the native libraries on a class path. It returns an error if a jar has Linux libraries but no
// usable one for aarch64; see [jar.CheckARM64].
func CheckARM64(classpath []maven.Artifact) (Natives, error) {
	found := Natives{}
	for _, a := range classpath {
		list, err := CheckJarARM64(a.Path)
		if err != nil {
			return nil, fmt.Errorf("%s would not work on arm64: %w", a.Coordinates, err)
		}
		if len(list) > 0 {
			found[a.Coordinates.String()] = list
		}
	}
	return found, nil
}

// CheckJarARM64 returns the native libraries of a jar, and an error if they are unreadable or would not load on the
// oldest supported arm64 system. Builds, images, tarballs and doctor all apply this rule.
func CheckJarARM64(file string) ([]jar.Native, error) {
	natives, err := jar.Natives(file)
	if err != nil {
		return nil, err
	}
	return natives, jar.CheckARM64(natives, MaxGlibc)
}
