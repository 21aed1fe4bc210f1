package recipe

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/package-url/packageurl-go"
	"github.com/samber/lo"

	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs/outdir"
	"observer-patch/internal/upstream/advisory"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/maven"
)

// claims implements [libs.VEX]. It generates OpenVEX documents, which tell vulnerability scanners which CVEs the
// recipe's backports fix.
type claims struct{ *Project }

// vex returns the project's VEX generator, or nil if no backport lists a CVE.
func (p *Project) vex() libs.VEX {
	if len(p.Recipe.fixes()) == 0 {
		return nil
	}
	return claims{p}
}

// vexFile returns the path of the OpenVEX document.
func (r *Recipe) vexFile() string { return r.BundleDir() + "." + libs.VEXFile }

// hasVEX reports whether the VEX file on disk was generated for the image in the lock. It also returns true if the
// recipe needs no VEX file.
func (r *releaseRun) hasVEX() bool {
	if r.packager.vex == nil {
		return true
	}
	content, err := fileDigest(r.Recipe.vexFile())
	return err == nil && cache.Record{"vex", content, r.locked.Image.Digest}.IsStored()
}

func (r *releaseRun) writeVEX() error {
	if r.packager.vex == nil {
		return nil
	}
	r.result.VEX = Output{Action: Unchanged, Location: r.Recipe.vexFile()}
	if r.Recipe.Image == nil {
		return r.writeVEXOfJars()
	}
	if r.image == nil {
		return nil
	}

	if err := outdir.WriteFile(r.Recipe.vexFile(), r.image.VEX); err != nil {
		return err
	}
	r.result.VEX.Action = Written
	return cache.Record{"vex", digestOf(r.image.VEX), r.image.Digest}.Store()
}

// writeVEXOfJars writes the document of a recipe without an image, which identifies the jars by their checksums.
func (r *releaseRun) writeVEXOfJars() error {
	var jars []bundle.Library
	for _, file := range r.jars.Statement.Subject {
		if artifact, version := bundle.SplitJarName(file.Name); libs.IsJar(file.Name) {
			coordinates := maven.Coordinates{Group: bundle.KafkaGroup, Artifact: artifact, Version: version, Extension: "jar"}
			jars = append(jars, bundle.Library{Path: file.Name, SHA256: file.Digest["sha256"], Coordinates: coordinates})
		}
	}
	document, err := r.packager.vex.Document(r.jars, jars)
	if err != nil || hasDigest(r.Recipe.vexFile(), digestOf(document)) {
		return err
	}
	r.result.VEX.Action = Written
	return outdir.WriteFile(r.Recipe.vexFile(), document)
}

func (c claims) Fixes() []string { return c.Recipe.fixes() }

// Document implements [libs.VEX]. It uses the date of the advisory list as the timestamp, so that the result is
// reproducible.
func (c claims) Document(b *bundle.Bundle, jars []bundle.Library, imageDigests ...string) ([]byte, error) {
	date, err := time.Parse(time.DateOnly, c.Advisories.Date)
	if err != nil {
		return nil, err
	}

	var images []string
	for _, digest := range imageDigests {
		for _, name := range c.Recipe.Image.shortNames() {
			url := packageurl.PackageURL{Type: packageurl.TypeOCI, Name: name, Version: digest}
			images = append(images, url.String())
		}
	}

	var backports []advisory.Backport
	for i, applied := range c.Pipeline.ExtraPatches {
		fixes := c.Recipe.Patches[i].Fixes
		backports = append(backports, advisory.Backport{File: applied.Name, SHA256: applied.SHA256(), Fixes: fixes})
	}
	return advisory.VEX(fixedProducts(b.Statement.Subject, jars, images), backports, date)
}

// shortNames returns the last element of each of the image's repositories, which is its name in a package URL.
func (i Image) shortNames() []string {
	return lo.Uniq(lo.Map(append([]string{i.name("")}, i.Push...), func(tag string, _ int) string {
		name, _, _ := strings.Cut(path.Base(tag), ":")
		return name
	}))
}

// fixedProducts returns the VEX products for the patched jars. A patched jar has the same Maven coordinates as the
// unpatched jar, so it is identified in two other ways: by its checksum, for scanners that read the SBOM, and as a
// subcomponent of the image digest, for scanners that read the image.
func fixedProducts(built []bundle.Resource, jars []bundle.Library, images []string) []advisory.Product {
	var products []advisory.Product
	var inImage []string
	for _, file := range built {
		jar, found := lo.Find(jars, func(jar bundle.Library) bool { return jar.SHA256 == file.Digest["sha256"] })
		if !found {
			continue
		}

		products = append(products, advisory.Product{ID: jar.PatchedURL()})
		if !hasOtherCopy(jar, jars) {
			inImage = append(inImage, jar.Resource().URI)
		}
	}
	if len(inImage) == 0 {
		return products // without subcomponents, the statement would apply to everything in the image
	}

	for _, id := range images {
		products = append(products, advisory.Product{ID: id, Subcomponents: inImage})
	}
	return products
}

// hasOtherCopy reports whether the list contains a different jar that has the given jar's Maven coordinates, or embeds
// a library with those coordinates. Such a copy is not patched, so it is still vulnerable.
func hasOtherCopy(jar bundle.Library, all []bundle.Library) bool {
	c := jar.Coordinates
	isSame := func(other bundle.Coordinates) bool {
		return other.Group == c.Group && other.Artifact == c.Artifact && other.Version == c.Version
	}
	return slices.ContainsFunc(all, func(other bundle.Library) bool {
		isCopy := isSame(other.Coordinates) || slices.ContainsFunc(other.Embedded, isSame)
		return isCopy && other.SHA256 != jar.SHA256
	})
}
