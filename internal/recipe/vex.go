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
)

// claims implements [libs.VEX] with what a recipe says about its backports.
type claims struct{ *Project }

// vex returns nil if no backport names a CVE.
func (p *Project) vex() libs.VEX {
	if len(p.Recipe.fixes()) == 0 {
		return nil
	}
	return claims{p}
}

// vexFile returns the path of the image's OpenVEX document.
func (r *Recipe) vexFile() string { return r.BundleDir() + "." + libs.VEXFile }

// hasVEX reports whether the document of the locked image is in place, or the recipe needs none.
func (r *releaseRun) hasVEX() bool {
	if r.packager.vex == nil {
		return true
	}
	content, err := fileDigest(r.Recipe.vexFile())
	return err == nil && cache.Record{"vex", content, r.locked.Image.Digest}.IsStored()
}

func (r *releaseRun) writeVEX() error {
	if r.packager.vex == nil || r.Recipe.Image == nil {
		return nil
	}
	r.result.VEX = Output{Action: Unchanged, Location: r.Recipe.vexFile()}
	if r.image == nil {
		return nil
	}

	if err := outdir.WriteFile(r.Recipe.vexFile(), r.image.VEX); err != nil {
		return err
	}
	r.result.VEX.Action = Written
	return cache.Record{"vex", digestOf(r.image.VEX), r.image.Digest}.Store()
}

func (c claims) Fixes() []string { return c.Recipe.fixes() }

// Document has the date of the advisory list, so that it is reproducible.
func (c claims) Document(b *bundle.Bundle, jars []bundle.Library, imageDigests ...string) ([]byte, error) {
	date, err := time.Parse(time.DateOnly, c.Advisories.Date)
	if err != nil {
		return nil, err
	}

	var images []string
	for _, digest := range imageDigests {
		url := packageurl.PackageURL{Type: packageurl.TypeOCI, Name: c.Recipe.Image.shortName(), Version: digest}
		images = append(images, url.String())
	}

	var backports []advisory.Backport
	for i, applied := range c.Pipeline.ExtraPatches {
		fixes := c.Recipe.Patches[i].Fixes
		backports = append(backports, advisory.Backport{File: applied.Name, SHA256: applied.SHA256(), Fixes: fixes})
	}
	return advisory.VEX(fixedProducts(b.Statement.Subject, jars, images), backports, date)
}

// shortName returns the last element of the image's repository, by which a package URL names an image.
func (i Image) shortName() string {
	name, _, _ := strings.Cut(path.Base(i.name("")), ":")
	return name
}

// fixedProducts names the jars that were built, in two ways that cannot match a stock jar. A scanner that reads the
// SBOM knows a jar by its checksum. One that reads an image knows only the jar's coordinates and the image's digest.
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
		return products // an image without subcomponents would cover everything in it
	}

	for _, id := range images {
		products = append(products, advisory.Product{ID: id, Subcomponents: inImage})
	}
	return products
}

// hasOtherCopy reports whether a different jar has or embeds the same coordinates. No backport has fixed that copy.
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
