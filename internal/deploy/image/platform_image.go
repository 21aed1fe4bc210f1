package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/samber/lo"

	"observer-patch/internal/deploy/tartree"
	"observer-patch/internal/upstream/cache"
)

// platformBase is one platform of a base image.
type platformBase struct {
	v1.Image
	platform, digest string
	// temp is this platform's scratch directory.
	temp  string
	store *cache.Cache
}

// platformBases returns the selected platforms of the base. It downloads no layer.
func (s Spec) platformBases(ctx context.Context) ([]platformBase, error) {
	selected, err := s.Base.SelectPlatforms(s.Platforms)
	if err != nil {
		return nil, err
	}
	store, err := openLayers(filepath.Join(cmp.Or(s.CacheDir, s.Temp), "layers"))
	if err != nil {
		return nil, err
	}

	bases := make([]platformBase, len(selected))
	for n, img := range selected {
		platform, platformErr := Platform(img)
		digest, digestErr := img.Digest()
		if s.Base.Name != "" {
			img, err = withCache(ctx, img, store)
		}
		temp := filepath.Join(s.Temp, fmt.Sprint("platform-", n))
		if err := cmp.Or(platformErr, digestErr, err); err != nil {
			return nil, err
		}
		bases[n] = platformBase{Image: img, platform: platform, digest: digest.String(), temp: temp, store: store}
	}
	return bases, nil
}

// withFiles calls use with the files of the base and of [Spec.Kafka].
func (s Spec) withFiles(ctx context.Context, base platformBase, use func(*tartree.Stack) error) error {
	if err := fetchLayers(base); err != nil {
		return err
	}
	dir := filepath.Join(base.temp, filesDir)
	defer os.RemoveAll(dir)
	files, err := unpack(ctx, base, dir)
	if err != nil {
		return fmt.Errorf("%s: base image: %w", base.platform, err)
	}
	defer files.Close()

	if s.Kafka != nil {
		err = s.Kafka.unpackOnto(ctx, base, files)
	}
	if err == nil {
		err = use(files)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", base.platform, err)
	}
	return nil
}

// CheckBase refuses a base that lacks a platform or Kafka's core jar, or that has no place for one of the files. It
// needs no bundle, so it can run before the jars are compiled.
func CheckBase(ctx context.Context, s Spec, coreJar string) error {
	bases, err := s.platformBases(ctx)
	for _, base := range bases {
		err = errors.Join(err, s.withFiles(ctx, base, func(files *tartree.Stack) error {
			dirs, _, err := s.jarDirs(files.Tree, []string{coreJar})
			if err != nil {
				return err
			}
			for _, dir := range dirs {
				if files.Tree[path.Join(dir, coreJar)] == nil {
					return refusef("/%s has no %s; correct the directory, or the base", dir, coreJar)
				}
			}
			return s.addFiles(layerBuilder{base: files.Tree, all: map[string]entry{}}, dirs)
		}))
	}
	return err
}

// buildPlatform returns the image for one platform, and its description with all documents.
func (s Spec) buildPlatform(
	ctx context.Context, base platformBase, labels map[string]string,
) (_ v1.Image, report PlatformImage, err error) {
	report = PlatformImage{Platform: base.platform, Base: base.digest, Removed: []string{}, Unchanged: []string{}}
	report.Additions = s.additions()
	report.documents = lo.PickBy(s.Bundle.Files, isInherited)
	labels = maps.Clone(labels)
	labels["org.opencontainers.image.base.digest"] = base.digest
	if s.Base.Name != "" {
		labels["org.opencontainers.image.base.name"] = s.Base.Name
	}

	below := base.Image
	if s.Kafka != nil {
		if below, err = s.Kafka.appendTo(below, s.Created); err != nil {
			return nil, report, err
		}
	}

	record := s.record(report, labels)
	top := s.reuse(ctx, record, base.store, &report)
	downloads := s.trackDownloads()
	if top == nil {
		err = s.withFiles(ctx, base, func(files *tartree.Stack) (err error) {
			top, err = s.buildLayer(ctx, &report, below, files, base.temp)
			return err
		})
	}
	if err != nil {
		return nil, report, err
	}

	img, err := s.assemble(below, top, labels)
	if err != nil {
		return nil, report, err
	}
	digest, err := img.Digest()
	if err != nil || report.Reused {
		return img, report, err
	}
	report.Digest = digest.String()
	if err := s.describe(&report, digest); err != nil {
		return nil, report, err
	}
	keep(record, base.store, top, report, downloads)
	return img, report, nil
}
