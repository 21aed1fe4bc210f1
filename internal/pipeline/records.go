package pipeline

import (
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/cache"
)

// Request returns a cache key for the build's parameters: the target, tool, patches and options. It may be called
// before any stage has run.
func (b *Build) Request() cache.Record {
	p := b.config
	request := cache.Record{"build", b.Name(), cache.Program(), p.Catalog.Digest(), p.Upstream.Policy}
	request = append(request, b.crossCheck != nil, b.requiresGradle(), p.Supplier, p.NeedsLibraries, p.Repository)
	for _, extra := range p.ExtraPatches {
		request = append(request, extra.Name, extra.SHA256())
	}
	return request
}

// WasBuiltLocally reports whether an earlier build with the same [Build.Request] produced exactly these files on this
// machine, according to the local cache. The bundle's own checksums cannot show this, because anyone who modifies a jar
// can also update the checksums.
func (b *Build) WasBuiltLocally(files map[string][]byte) bool {
	return b.outputRecord(files).IsStored()
}

func (b *Build) outputRecord(files map[string][]byte) cache.Record {
	return cache.Record{b.Request(), bundle.Sums(files)}
}
