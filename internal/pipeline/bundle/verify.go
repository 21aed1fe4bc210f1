package bundle

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
)

// CopyBuildEnvironment copies the details of the original build machine from a provenance statement: the exact JDK, the
// Gradle run, the compilers' privileges, the git mirror and the supplier. They do not affect the jars, but a rebuilt
// bundle needs them for its documents to match the original's.
func (c *Contents) CopyBuildEnvironment(claimed Statement) {
	d := claimed.Predicate.BuildDefinition
	c.JDK.Version = d.Internal.JDK.Version
	c.JDK.Vendor = d.Internal.JDK.Vendor
	c.Gradle = d.Internal.Gradle
	c.Verdict.Gradle = c.Gradle
	c.Unconfined, c.Created = d.Internal.Unconfined, d.Internal.Created
	c.Supplier, c.NeedsLibraries = d.External.Supplier, d.External.NeedsLibraries
	tag, _ := claimed.gitTag()
	c.Repository = strings.TrimSuffix(strings.TrimPrefix(tag.URI, gitPrefix), tagSeparator+c.Target.Release.Tag)

	for i := range c.Verdict.Toolchain {
		c.Verdict.Toolchain[i].Javac = "javac " + c.JDK.Version
	}
}

// Compare compares two bundles, given as contents by file name, ignoring the signature. It returns an
// [errkind.Integrity] error with one line per differing file.
func Compare(want, have map[string][]byte) error {
	all := maps.Clone(want)
	maps.Copy(all, have)
	delete(all, SignatureFile)
	var problems []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		expected, known := want[name]
		found, exists := have[name]
		switch {
		case !exists:
			problems = append(problems, name+" is missing")
		case !known:
			problems = append(problems, name+" does not belong to a bundle")
		case bytes.Equal(expected, found):
		case path.Ext(name) == ".jar":
			problems = append(problems, fmt.Sprintf("%s is not the published jar with this patch: "+
				"expected SHA-256 %s, found %s", name, digest(expected), digest(found)))
		default:
			problems = append(problems, name+": "+firstDifference(expected, found))
		}
	}

	if len(problems) > 0 {
		return errkind.Integrity.Wrap(errors.New(strings.Join(problems, "\n")))
	}
	return nil
}

// firstDifference describes the first line in which two texts differ.
func firstDifference(want, found []byte) string {
	a := strings.Split(string(want), "\n")
	b := strings.Split(string(found), "\n")
	i := 0
	for i < min(len(a), len(b))-1 && a[i] == b[i] {
		i++
	}
	return fmt.Sprintf("line %d: expected %.200q, found %.200q", i+1, a[i], b[i])
}
