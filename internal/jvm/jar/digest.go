package jar

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/jvm/classfile"
)

var (
	versionEntry = regexp.MustCompile(`^kafka/[\w-]+-version\.properties$`)
	commitLine   = regexp.MustCompile(`(?m)^commitId=\w+$`)
)

// EntryDigest returns a hex SHA-256 of a jar entry that is the same in every build of a Kafka version. An entry counts
// as unmodified if this digest matches the published jar's.
//
// Upstream compiles its tarball and its Maven artifacts separately, so the digest ignores what differs between them.
// Classes are hashed with [classfile.Fingerprint], build metadata is removed from the manifest with [WithoutBuild], and
// the commit ID is removed from Kafka's version files.
func EntryDigest(name string, content []byte) string {
	if strings.HasSuffix(name, ".class") {
		return classfile.Fingerprint(content)
	}
	if name == ManifestEntry {
		content = WithoutBuild(content)
	}
	if versionEntry.MatchString(name) {
		content = commitLine.ReplaceAll(content, []byte("commitId="))
	}
	return fmt.Sprintf("%x", sha256.Sum256(content))
}

// Files returns the sorted entries of a jar, without directories.
func Files(j Reader) []string {
	names := slices.Sorted(slices.Values(j.Names()))
	return slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "/") })
}

// EntryDigests returns the [EntryDigest] of each of the [Files] of a jar, by name.
func EntryDigests(j Reader) (map[string]string, error) {
	digests := map[string]string{}
	for _, name := range Files(j) {
		content, err := j.Read(name)
		if err != nil {
			return nil, err
		}
		digests[name] = EntryDigest(name, content)
	}
	return digests, nil
}

// ClassesDigest returns a hex SHA-256 over the name and [EntryDigest] of each class file of a jar.
func ClassesDigest(j Reader) (string, error) {
	sum := sha256.New()
	for _, name := range Files(j) {
		if !strings.HasSuffix(name, ".class") {
			continue
		}
		content, err := j.Read(name)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(sum, "%s %q\n", EntryDigest(name, content), name)
	}
	return fmt.Sprintf("%x", sum.Sum(nil)), nil
}

// ClassesDigestAt returns the [ClassesDigest] of the jar at path.
func ClassesDigestAt(path string) (digest string, err error) {
	err = Inspect(path, func(j Reader) (err error) {
		digest, err = ClassesDigest(j)
		return err
	})
	return digest, err
}
