package maven

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"
	"github.com/samber/lo"
	"golang.org/x/net/html/charset"

	"observer-patch/internal/textutil"
)

// maxParents bounds a chain of parent POMs, which may be cyclic.
const maxParents = 16

type pom struct {
	Parent   *dependency `xml:"parent"`
	Licenses []license   `xml:"licenses>license"`
}

type license struct {
	Name string `xml:"name"`
	URL  string `xml:"url"`
}

func parsePOM(text []byte) (p pom, err error) {
	decoder := xml.NewDecoder(bytes.NewReader(text))
	decoder.CharsetReader = charset.NewReaderLabel
	decoder.Entity = xml.HTMLEntity // as lenient as Maven
	err = decoder.Decode(&p)
	return p, err
}

// licenseNames returns the names of the POM's licenses. If a name is missing or is an unresolved property, the URL
// is used instead, because dropping the license would make the remaining list look complete.
func (p pom) licenseNames() (names []string) {
	for _, l := range p.Licenses {
		name := strings.Join(strings.Fields(l.Name), " ")
		if name == "" || strings.Contains(name, "${") {
			name = cmp.Or(strings.TrimSpace(l.URL), name)
		}
		if name != "" {
			names = append(names, name)
		}
	}
	return names
}

// OwnLicenses returns the license names in the text of a POM, without inherited ones. A malformed POM has none.
func OwnLicenses(text []byte) []string {
	p, err := parsePOM(text)
	if err != nil {
		return nil
	}
	return p.licenseNames()
}

// Licenses returns the license names that an artifact's POM declares or inherits (POM Reference, "Inheritance"), or
// nil if there are none. The names are free text, not SPDX identifiers. POMs are cached, but versions.lock does not
// pin them. It fails if a POM is malformed or cannot be fetched.
func (r *Resolver) Licenses(ctx context.Context, artifact Coordinates) ([]string, error) {
	c := pomOf(dependency{Group: artifact.Group, Artifact: artifact.Artifact, Version: artifact.Version})
	for range maxParents {
		p, err := r.readPOM(ctx, c)
		if err != nil {
			return nil, fmt.Errorf("read the license of %s from %s: %w", artifact, c.File(), err)
		}
		if len(p.Licenses) > 0 || p.Parent == nil {
			return p.licenseNames(), nil
		}
		c = pomOf(*p.Parent)
	}
	return nil, fmt.Errorf("read the license of %s: more than %d parent POMs", artifact, maxParents)
}

func pomOf(d dependency) Coordinates {
	trim := strings.TrimSpace
	return Coordinates{Group: trim(d.Group), Artifact: trim(d.Artifact), Version: trim(d.Version), Extension: "pom"}
}

// PrefetchLicenses caches the POMs that [Resolver.Licenses] reads, with one run of mvn for each generation of parents.
// It stops at the first failure, which Licenses then reports for the right artifact.
func (r *Resolver) PrefetchLicenses(ctx context.Context, artifacts []Coordinates) {
	generation := lo.Map(artifacts, func(c Coordinates, _ int) Coordinates {
		return pomOf(dependency{Group: c.Group, Artifact: c.Artifact, Version: c.Version})
	})
	for range maxParents {
		missing := lo.Filter(lo.Uniq(generation), func(c Coordinates, _ int) bool { return r.localPOM(c) == nil })
		if len(missing) > 0 && r.fetchPOMs(ctx, missing) != nil {
			return
		}
		generation = lo.FilterMap(generation, func(c Coordinates, _ int) (Coordinates, bool) {
			p, err := parsePOM(r.localPOM(c))
			return pomOf(lo.FromPtr(p.Parent)), err == nil && len(p.Licenses) == 0 && p.Parent != nil
		})
	}
}

// readPOM parses a POM from the cache, a local repository or a download.
func (r *Resolver) readPOM(ctx context.Context, c Coordinates) (pom, error) {
	if r.localPOM(c) == nil {
		if err := r.fetchPOMs(ctx, []Coordinates{c}); err != nil {
			return pom{}, err
		}
	}
	return r.keepPOM(c, r.localPOM(c))
}

func (r *Resolver) pomCache() string { return filepath.Join(r.Cache.Root(), "poms") }

// localPOM returns the text of a POM that needs no download, or nil.
func (r *Resolver) localPOM(c Coordinates) []byte {
	for _, dir := range append([]string{r.pomCache()}, r.Repositories...) {
		if text, err := fs.ReadFile(os.DirFS(dir), c.Path()); err == nil {
			return text
		}
	}
	return nil
}

// keepPOM parses a POM, and caches it if it is well-formed.
func (r *Resolver) keepPOM(c Coordinates, text []byte) (pom, error) {
	p, err := parsePOM(text)
	if err != nil {
		return p, err
	}
	cached := filepath.Join(r.pomCache(), filepath.FromSlash(c.Path()))
	if err := os.MkdirAll(filepath.Dir(cached), 0o755); err != nil {
		return p, err
	}
	return p, renameio.WriteFile(cached, text, 0o644)
}

func (r *Resolver) fetchPOMs(ctx context.Context, poms []Coordinates) error {
	for _, c := range poms {
		if _, err := filepath.Localize(c.Path()); err != nil {
			return err
		}
	}
	if r.Offline {
		return fmt.Errorf("--offline: it is not in the cache %s; run once without --offline", r.Cache.Root())
	}

	r.progressf("fetching %s to read the licenses", textutil.JoinFirst(lo.Map(poms, func(c Coordinates, _ int) string {
		return c.File()
	})))
	return r.Cache.Stage(ctx, func(dir string) error {
		paths, err := r.fetchFiles(ctx, dir, poms, false, nil)
		for i, path := range paths {
			text, readErr := os.ReadFile(path)
			_, keepErr := r.keepPOM(poms[i], text)
			err = cmp.Or(err, readErr, keepErr)
		}
		return err
	})
}
