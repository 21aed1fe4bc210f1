package host

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"observer-patch/internal/jvm/jar"
)

// Stock maps the file names of the stock jars, which are the unpatched Kafka jars that upstream published, to their
// digests.
type Stock map[string]StockJar

// StockJar holds two hex digests of a stock jar: the SHA-256 of the file, and its [jar.ClassesDigest].
type StockJar struct {
	File    string
	Classes string
}

// parsedJars caches [jar.ClassesDigest] by the SHA-256 of the file. Parsing a jar takes seconds, and all platforms of
// an image contain the same jars.
var parsedJars sync.Map

// classesDigest returns the [jar.ClassesDigest] of f. Hashing a file is far cheaper than parsing its classes, so if f
// is byte for byte a stock jar, the digest is taken from s.
func (s Stock) classesDigest(h *Home, f *libFile) (digest string, err error) {
	sum, err := h.digest(f.name)
	if err != nil {
		return "", err
	}

	for _, published := range s {
		if published.File == sum {
			return published.Classes, nil
		}
	}

	if parsed, exists := parsedJars.Load(sum); exists {
		return parsed.(string), nil
	}

	err = h.inspect(f, func(j jar.Reader) (err error) {
		digest, err = jar.ClassesDigest(j)
		return err
	})
	if err != nil {
		return "", err
	}
	parsedJars.Store(sum, digest)
	return digest, nil
}

// versionedJar captures the artifact and the version of a file name, without a suffix such as -SNAPSHOT.
var versionedJar = regexp.MustCompile(`^(.+?)-(\d+\.\d+\.\d+).*\.jar$`)

// versionsWith returns the Kafka versions that include a jar with the given classes digest.
func (s Stock) versionsWith(digest string) (versions []string) {
	for name, published := range s {
		if m := versionedJar.FindStringSubmatch(name); m != nil && published.Classes == digest {
			versions = append(versions, m[2])
		}
	}
	slices.Sort(versions)
	return versions
}

// checkStock reports Kafka jars that are not marked as patched, but differ from the stock jars.
func (r *Report) checkStock(h *Home, stock Stock) {
	const remedy = "restore it from the Kafka tarball; add your own changes with 'observer-patch apply --with-patch'"
	version, _, _ := strings.Cut(r.Release, "-")
	unknownVersion := len(stock) == 0 || version != "" && stock["kafka-metadata-"+version+".jar"] == StockJar{}
	if unknownVersion {
		vendor := h.explainVendor()
		remedy := "nothing, unless you want to patch this home"
		if vendor == "" {
			remedy = "update observer-patch"
		}
		r.addFinding(Note, "unknown-release", remedy,
			"the jars were not compared with Kafka %s, because this binary has no digests for that version%s", r.Release, vendor)
		return
	}

	for _, f := range h.files {
		want, known := stock[f.name]
		auxiliary := len(f.classes) == 0 || notOnClassPath.MatchString(f.name) // sources, Javadoc or tests
		if m := versionedJar.FindStringSubmatch(f.name); m != nil && !known && !auxiliary {
			want, known = stock[m[1]+"-"+version+".jar"]
		}

		isKafka := known || f.isCoreOrMetadata()
		looksStock := f.patch == nil && f.readErr == nil && !f.directory
		if !isKafka || !looksStock {
			continue
		}

		digest, err := stock.classesDigest(h, &f)
		versions := stock.versionsWith(digest)
		switch {
		case err != nil:
			r.addFinding(Error, "damaged-jar", "restore it from the Kafka tarball", "%s cannot be read: %v", f.name, err)
		case version != "" && len(versions) > 0 && !slices.Contains(versions, version):
			r.addFinding(Error, "other-release", "restore it from the Kafka tarball",
				"%s is from Kafka %s, but the core jar's file name has version %s", f.name, strings.Join(versions, " or "), version)
		case known && digest != want.Classes, len(versions) == 0:
			// The jar's classes differ from those of the stock jar with that name, or match no stock jar at all. An
			// unknown file name alone is not reported, because a stock jar may have been renamed.
			r.Modified = append(r.Modified, f.name)
			r.addFinding(Warning, "modified-jar", remedy,
				"%s is not the published jar: its classes differ, and observer-patch did not build it", f.name)
		}
	}
}
