package maven

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"
	"golang.org/x/net/html/charset"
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
	next := &dependency{Group: artifact.Group, Artifact: artifact.Artifact, Version: artifact.Version}
	for range maxParents {
		c := Coordinates{
			Group:     strings.TrimSpace(next.Group),
			Artifact:  strings.TrimSpace(next.Artifact),
			Version:   strings.TrimSpace(next.Version),
			Extension: "pom",
		}

		p, err := r.readPOM(ctx, c)
		if err != nil {
			return nil, fmt.Errorf("read the license of %s from %s: %w", artifact, c.File(), err)
		}
		if len(p.Licenses) > 0 || p.Parent == nil {
			return p.licenseNames(), nil
		}
		next = p.Parent
	}
	return nil, fmt.Errorf("read the license of %s: more than %d parent POMs", artifact, maxParents)
}

// readPOM parses a POM from the cache, a local repository or a download, and caches it if it is well-formed.
func (r *Resolver) readPOM(ctx context.Context, c Coordinates) (p pom, err error) {
	name, err := filepath.Localize(c.Path())
	if err != nil {
		return p, err
	}

	cached := filepath.Join(r.Cache.Root(), "poms", name)
	text, err := os.ReadFile(cached)
	if err != nil {
		if text, err = r.fetchPOM(ctx, c); err != nil {
			return p, err
		}
	}

	if p, err = parsePOM(text); err != nil {
		return p, err
	}
	if err := os.MkdirAll(filepath.Dir(cached), 0o755); err != nil {
		return p, err
	}
	return p, renameio.WriteFile(cached, text, 0o644)
}

func (r *Resolver) fetchPOM(ctx context.Context, c Coordinates) (text []byte, err error) {
	for _, repository := range r.Repositories {
		if text, err := os.ReadFile(filepath.Join(repository, filepath.FromSlash(c.Path()))); err == nil {
			return text, nil
		}
	}

	if r.Offline {
		return nil, fmt.Errorf("--offline: it is not in the cache %s; run once without --offline", r.Cache.Root())
	}

	r.progressf("fetching %s to read its license", c.File())
	err = r.Cache.Stage(ctx, func(dir string) error {
		paths, err := fetchFiles(ctx, dir, []Coordinates{c}, false, nil)
		if err != nil {
			return err
		}

		text, err = os.ReadFile(paths[0])
		return err
	})
	return text, err
}
