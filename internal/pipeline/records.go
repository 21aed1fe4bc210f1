package pipeline

import (
	"crypto/rand"
	"os"
	"sync"

	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs"
	"observer-patch/internal/upstream/cache"
)

// Request identifies what the build is asked for. It is known before any stage has run.
func (b *Build) Request() cache.Record {
	p := b.config
	usesGradle := b.gradleOptions != nil
	request := cache.Record{"build", b.Name(), toolDigest(), p.Catalog.Digest(), p.Upstream.Policy, usesGradle}
	for _, extra := range p.ExtraPatches {
		request = append(request, extra.Name, extra.SHA256())
	}
	return request
}

// toolDigest tells apart builds of the tool that have the same version, such as those of a modified checkout. If the
// binary is unreadable, the result matches no other process.
var toolDigest = sync.OnceValue(func() string {
	self, _ := os.Executable() // opening it reports the error
	digest, _, err := safefs.Digest(self)
	if err != nil {
		return rand.Text()
	}
	return digest
})

// HasYielded reports whether the same request has yielded these files on this machine. A bundle's own checksums cannot
// show that, because whoever changes a jar can change them too.
func (b *Build) HasYielded(files map[string][]byte) bool { return b.yield(files).IsStored() }

func (b *Build) yield(files map[string][]byte) cache.Record {
	return cache.Record{b.Request(), bundle.Sums(files)}
}
