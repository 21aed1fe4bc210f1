package image

import (
	"cmp"
	"fmt"
	"path"
	"runtime"
	"strings"

	"github.com/containerd/platforms"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/samber/lo"

	"observer-patch/internal/errkind"
)

// Platform returns the image's normalized os/arch[/variant], e.g. linux/arm64 for linux/aarch64 or linux/arm64/v8.
func Platform(img v1.Image) (string, error) {
	p, err := platformOf(img)
	return platforms.Format(p), err
}

func platformOf(img v1.Image) (p platforms.Platform, err error) {
	manifest, err := img.Manifest()
	if err != nil {
		return p, fmt.Errorf("manifest of the base image: %w", err)
	}
	if manifest.Config.Size < 0 || manifest.Config.Size > maxConfigBytes {
		return p, refusef("the configuration of the base image has %d bytes; at most %d are accepted",
			manifest.Config.Size, maxConfigBytes)
	}

	config, err := img.ConfigFile()
	if err != nil {
		return p, fmt.Errorf("configuration of the base image: %w", err)
	}

	p = platforms.Platform{OS: cmp.Or(config.OS, "linux"), Architecture: config.Architecture, Variant: config.Variant}
	p = platforms.Normalize(p)
	// The platform selects the checks of native code, and becomes the name of a directory.
	if strings.Contains(p.OS+p.Architecture+p.Variant, "/") || p.Variant == ".." {
		return p, refusef("the base image has the invalid platform %q; use another base",
			[]string{p.OS, p.Architecture, p.Variant})
	}
	return p, nil
}

// withoutVariant returns the os/arch of a result of [Platform].
func withoutVariant(platform string) string {
	system, rest, _ := strings.Cut(platform, "/")
	architecture, _, _ := strings.Cut(rest, "/")
	return path.Join(system, architecture)
}

// ParsePlatforms parses comma-separated platforms as 'docker buildx' and crane do. The result is empty if all platforms
// are requested. Errors are [errkind.Invalid].
func ParsePlatforms(values ...string) (parsed []platforms.Platform, err error) {
	all := false
	for _, value := range values {
		for text := range strings.SplitSeq(value, ",") {
			switch text = strings.TrimSpace(text); strings.ToLower(text) {
			case "all":
				all = true
				continue
			case "local":
				text = runtime.GOARCH
			}

			p, err := platforms.Parse(text)
			if err != nil {
				return nil, errkind.Invalid.Errorf("platform %q: expected a value such as linux/arm64, arm64 or all", text)
			}
			if !strings.Contains(text, "/") && !strings.EqualFold(text, p.OS) {
				p.OS = "linux" // on a Mac, the library reads arm64 as darwin/arm64
			}
			parsed = append(parsed, p)
		}
	}
	if all {
		return nil, nil
	}
	return parsed, nil
}

// SelectPlatforms returns the images for the requested platforms, in order and without duplicates; see
// [ParsePlatforms]. A missing or ambiguous platform is an [errkind.Refused] error.
func (b *Base) SelectPlatforms(requested []string) ([]v1.Image, error) {
	wanted, err := ParsePlatforms(requested...)
	if err != nil {
		return nil, err
	}
	if len(b.Images) == 0 {
		return nil, refusef("the base has no image")
	}

	byName := map[string][]v1.Image{}
	var available []platforms.Platform
	var names []string
	for _, img := range b.Images {
		p, err := platformOf(img)
		if err != nil {
			return nil, err
		}
		name := platforms.Format(p)
		byName[name] = append(byName[name], img)
		available = append(available, p)
		names = append(names, name)
	}

	var selected []string
	for _, want := range wanted {
		best, found := bestMatch(want, available)
		if !found {
			return nil, refusef("the base has no image for %s, only for %s", platforms.Format(want), strings.Join(names, ", "))
		}
		selected = append(selected, platforms.Format(best))
	}
	if len(wanted) == 0 {
		selected = names
	}

	var out []v1.Image
	for _, name := range lo.Uniq(selected) {
		if len(byName[name]) > 1 {
			return nil, refusef("the base has %d images for %s; expected one", len(byName[name]), name)
		}
		out = append(out, byName[name][0])
	}
	return out, nil
}

// bestMatch returns the newest variant that runs on want. Unlike containerd, it never falls back to another
// architecture, such as arm for arm64.
func bestMatch(want platforms.Platform, available []platforms.Platform) (best platforms.Platform, found bool) {
	variants := lo.Filter(available, func(p platforms.Platform, _ int) bool {
		return p.OS == want.OS && p.Architecture == want.Architecture
	})
	if want.Variant == "" && len(variants) == 1 {
		return variants[0], true // as in crane, an omitted variant matches any
	}

	matcher := platforms.Only(want)
	for _, p := range variants {
		if matcher.Match(p) && (!found || matcher.Less(p, best)) {
			best, found = p, true
		}
	}
	return best, found
}
