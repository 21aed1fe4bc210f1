package jar

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// ClassesDigest returns a hex SHA-256 over the names and contents of a jar's class files. Unlike the digest of the
// file, it ignores timestamps and manifests, which may differ between upstream's tarball and its Maven artifacts.
func ClassesDigest(j Reader) (string, error) {
	sum := sha256.New()
	for _, name := range slices.Sorted(slices.Values(j.Names())) {
		if !strings.HasSuffix(name, ".class") {
			continue
		}
		content, err := j.Read(name)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(sum, "%x %q\n", sha256.Sum256(content), name)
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
