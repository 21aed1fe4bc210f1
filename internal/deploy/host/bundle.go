package host

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/package-url/packageurl-go"
	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/proof"
)

// installSet holds the patched jars of a bundle, and the data that Install needs to check them against a Kafka home.
type installSet struct {
	release string
	// jars are in installation order; see installation.names.
	jars []bundleJar
	// documents holds the [bundle.LicenseDocuments] for the home, by name.
	documents map[string][]byte
}

func (set *installSet) jar(name string) (bundleJar, bool) {
	return lo.Find(set.jars, func(j bundleJar) bool { return j.name == name })
}

func (set *installSet) has(name string) bool {
	_, found := set.jar(name)
	return found
}

// bundleJar is a patched jar.
type bundleJar struct {
	name    string
	content []byte
	// sha256 is the hex digest of the patched jar. stock is the hex digest of the unpatched jar that it replaces.
	sha256 string
	stock  string
	// entries lists the changed entries.
	entries proof.Entries
	opened  *jar.Jar
}

func loadInstallSet(b *bundle.Bundle) (*installSet, error) {
	modules, err := readChangedEntries(b.Files[bundle.ProofFile])
	if err != nil {
		return nil, err
	}

	build := b.Statement.Predicate.BuildDefinition
	set := &installSet{release: build.External.Release}
	for _, subject := range b.Statement.Subject {
		if path.Ext(subject.Name) != ".jar" {
			continue
		}

		j := bundleJar{
			name:    subject.Name,
			content: b.Files[subject.Name],
			sha256:  subject.Digest["sha256"],
			entries: modules[subject.Name],
		}

		for _, dep := range build.ResolvedDependencies {
			if jarNameFromPURL(dep.URI) == j.name {
				j.stock = dep.Digest["sha256"]
			}
		}

		if j.opened, err = jar.New(j.name, bytes.NewReader(j.content), int64(len(j.content))); err != nil {
			return nil, errkind.Integrity.Wrap(err)
		}
		if _, err := j.opened.Digests(); err != nil { // reads every entry
			return nil, errkind.Integrity.Wrap(err)
		}
		set.jars = append(set.jars, j)
	}

	if len(set.jars) == 0 {
		return nil, fmt.Errorf("%s has no patched jar: there is nothing to install", b.Dir)
	}

	slices.SortFunc(set.jars, func(a, b bundleJar) int { return strings.Compare(a.name, b.name) })
	return set, nil
}

// readChangedEntries parses a bundle's verification report, and returns the entries that the patch changes, keyed by
// jar name. A missing or damaged report is an [errkind.Integrity] error.
func readChangedEntries(text []byte) (map[string]proof.Entries, error) {
	// Decode only the entries: the rest of the report does not round-trip through JSON.
	var v struct {
		Modules []struct {
			Jar     string        `json:"jar"`
			Entries proof.Entries `json:"entries"`
		} `json:"modules"`
	}

	if err := json.Unmarshal(text, &v); err != nil {
		return nil, errkind.Integrity.Errorf("%s is missing or damaged (%w); build the bundle again", bundle.ProofFile, err)
	}

	out := map[string]proof.Entries{}
	for _, module := range v.Modules {
		out[module.Jar] = module.Entries
	}
	return out, nil
}

// jarNameFromPURL returns the file name for the package URL of a Kafka jar, or "" for any other URL.
func jarNameFromPURL(uri string) string {
	p, err := packageurl.FromString(uri)
	if err != nil || p.Type != packageurl.TypeMaven || p.Namespace != bundle.KafkaGroup || len(p.Qualifiers) > 0 {
		return ""
	}
	return p.Name + "-" + p.Version + ".jar"
}

// classes returns the class entries of the patched jar.
func (j *bundleJar) classes() []string {
	return lo.Filter(j.opened.Names(), func(name string, _ int) bool { return isClass(name) })
}
