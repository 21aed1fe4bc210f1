package host

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/proof"
)

// dist is what install needs to know about a bundle.
type dist struct {
	release string
	// jars are in the order in which they are installed; see installation.names.
	jars []distJar
}

// distJar is a patched jar.
type distJar struct {
	name    string
	content []byte
	// sha256 is its digest, stock that of the published jar that it was made from.
	sha256, stock string
	// entries describes what was changed; nil when the bundle was not proven.
	entries *proof.Entries
	// sums has the SHA-256 of every entry but directories.
	sums map[string]string
}

func readDist(b *bundle.Bundle) (*dist, error) {
	modules, err := readProof(b.Files[bundle.ProofFile])
	if err != nil {
		return nil, err
	}
	build := b.Statement.Predicate.BuildDefinition
	d := &dist{release: build.External.Release}
	for _, subject := range b.Statement.Subject {
		if path.Ext(subject.Name) != ".jar" {
			continue
		}
		j := distJar{name: subject.Name, content: b.Files[subject.Name], sha256: subject.Digest["sha256"], entries: modules[subject.Name]}
		for _, dep := range build.ResolvedDependencies {
			if fileOf(dep.URI) == j.name {
				j.stock = dep.Digest["sha256"]
			}
		}
		opened, err := jar.New(j.name, bytes.NewReader(j.content), int64(len(j.content)))
		if err != nil {
			return nil, errkind.Integrity.Wrap(err)
		}
		if j.sums, err = entrySums(opened); err != nil {
			return nil, errkind.Integrity.Wrap(err)
		}
		d.jars = append(d.jars, j)
	}
	if len(d.jars) == 0 {
		return nil, fmt.Errorf("%s has no patched jar: there is nothing to install", b.Dir)
	}
	slices.SortFunc(d.jars, func(a, b distJar) int { return strings.Compare(a.name, b.name) })
	return d, nil
}

// readProof returns what was changed in each jar, by its name; nothing for a bundle without a proof.
func readProof(text []byte) (map[string]*proof.Entries, error) {
	if text == nil {
		return nil, nil
	}
	// Only this part: the levels of the other parts are names, not numbers.
	var v struct {
		Modules []struct {
			Jar     string        `json:"jar"`
			Entries proof.Entries `json:"entries"`
		} `json:"modules"`
	}
	if err := json.Unmarshal(text, &v); err != nil {
		return nil, fmt.Errorf("%s: %w", bundle.ProofFile, err)
	}
	out := map[string]*proof.Entries{}
	for i := range v.Modules {
		out[v.Modules[i].Jar] = &v.Modules[i].Entries
	}
	return out, nil
}

// fileOf returns the file name of a stock jar that is named by its package URL.
func fileOf(uri string) string {
	rest, ok := strings.CutPrefix(uri, "pkg:maven/org.apache.kafka/")
	if !ok || strings.Contains(rest, "?") {
		return ""
	}
	return strings.Replace(rest, "@", "-", 1) + ".jar"
}

// entrySums returns the SHA-256 of every entry of a jar but directories. That of the manifest leaves out what names a build,
// as the jars of a release's archive may come from another build than the published ones.
func entrySums(j *jar.Jar) (map[string]string, error) {
	sums, err := j.Digests()
	maps.DeleteFunc(sums, func(name, _ string) bool { return strings.HasSuffix(name, "/") })
	if err != nil || !j.Has(jar.ManifestEntry) {
		return sums, err
	}
	manifest, err := j.Read(jar.ManifestEntry)
	sums[jar.ManifestEntry] = fmt.Sprintf("%x", sha256.Sum256(jar.WithoutBuild(manifest)))
	return sums, err
}

// classes returns the class entries of the patched jar.
func (j *distJar) classes() []string {
	return slices.DeleteFunc(slices.Collect(maps.Keys(j.sums)), func(name string) bool { return !isClass(name) })
}
