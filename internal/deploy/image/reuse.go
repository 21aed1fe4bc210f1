package image

import (
	"context"
	"encoding/json"
	"maps"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/samber/lo"

	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs"
	"observer-patch/internal/upstream/cache"
)

// builtLayer is what the cache keeps of a platform's image. With it, the base need not be unpacked again.
type builtLayer struct {
	Layer cache.Key
	// Report is the [PlatformImage] as JSON, which tells an empty list from a missing one.
	Report    []byte
	Inventory []bundle.Library
	Documents map[string][]byte
	// Downloads maps the jars that rules for a Maven group have selected to their digests.
	Downloads map[bundle.Coordinates]string
}

// record identifies everything that the image of one platform depends on. It is nil if nothing may be reused.
func (s Spec) record(report PlatformImage, labels map[string]string) cache.Record {
	if s.CacheDir == "" {
		return nil
	}
	record := cache.Record{
		"platform", cache.Program(), report.Base, s.Base.Name, bundle.Sums(s.Bundle.Files),
		s.Bundle.Files[bundle.SignatureFile], lo.FromPtr(s.Kafka).sha512, s.Libs, labels, s.Files, s.Env, s.Supplier,
		s.Created, s.Tool, s.Families, s.AllowDowngrade, s.ARM64Exceptions, s.Catalog, s.Published, s.ObserverctlDir,
	}
	if s.ObserverctlDir != "" {
		record = append(record, digestOf(FindObserverctl(s.ObserverctlDir, report.Platform)))
	}
	for _, library := range s.Libraries {
		record = append(record, library, digestOf(library.File))
	}
	return record
}

// digestOf returns "" for a file that cannot be read. The build reports that.
func digestOf(file string) string {
	digest, _, _ := safefs.Digest(file)
	return digest
}

func digestsOf(files map[bundle.Coordinates]string) map[bundle.Coordinates]string {
	return lo.MapValues(files, func(file string, _ bundle.Coordinates) string { return digestOf(file) })
}

// trackDownloads makes s add the digest of each jar that it downloads to the map that it returns.
func (s *Spec) trackDownloads() map[bundle.Coordinates]string {
	digests, download := map[bundle.Coordinates]string{}, s.Download
	s.Download = func(ctx context.Context, wanted []bundle.Coordinates) (map[bundle.Coordinates]string, error) {
		files, err := download(ctx, wanted)
		maps.Copy(digests, digestsOf(files))
		return files, err
	}
	return digests
}

// reuse returns the layer of an earlier build, and completes the report. It returns nil unless all of that is intact.
func (s Spec) reuse(ctx context.Context, record cache.Record, store *cache.Cache, report *PlatformImage) v1.Layer {
	var built builtLayer
	if record == nil || !record.Load(&built) {
		return nil
	}
	if len(built.Downloads) > 0 {
		files, err := s.Download(ctx, lo.Keys(built.Downloads))
		if err != nil || !maps.Equal(digestsOf(files), built.Downloads) {
			return nil
		}
	}
	file, err := store.Get(built.Layer)
	if err != nil {
		return nil
	}
	layer, err := tarball.LayerFromFile(file, tarball.WithMediaType(types.OCILayer))
	earlier := PlatformImage{inventory: built.Inventory, documents: built.Documents, Reused: true}
	if err != nil || json.Unmarshal(built.Report, &earlier) != nil {
		return nil
	}
	*report = earlier
	return layer
}

// keep stores a layer for [Spec.reuse]. If that fails, the next run builds it again.
func keep(record cache.Record, store *cache.Cache, top v1.Layer, report PlatformImage,
	jars map[bundle.Coordinates]string,
) {
	digest, digestErr := top.Digest()
	size, sizeErr := top.Size()
	text, jsonErr := json.Marshal(report)
	if record == nil || digestErr != nil || sizeErr != nil || jsonErr != nil {
		return
	}
	key := layerKey(digest, size)
	if _, err := storeLayer(top, key, store); err == nil {
		record.Save(builtLayer{
			Layer: key, Report: text, Inventory: report.inventory, Documents: report.documents, Downloads: jars,
		})
	}
}
