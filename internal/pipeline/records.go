package pipeline

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"sync"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/cache"
)

// CheckProvenHere returns an [errkind.Refused] error unless this machine has built and proven exactly this bundle. The
// bundle's own checksums cannot show that, because whoever changes a jar can change them too.
func CheckProvenHere(b *bundle.Bundle) error {
	if provenRecord(b.Files).IsStored() {
		return nil
	}
	return errkind.Refused.Errorf("this machine has neither built nor verified %s, so it does not sign it; "+
		"run 'observer-patch verify %s' first", b.Dir, textutil.ShellQuote(b.Dir))
}

func provenRecord(files map[string][]byte) cache.Record {
	return cache.Record{"proven", bundle.Sums(files)}
}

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
	binary, err := os.Open(self)
	if err != nil {
		return rand.Text()
	}
	defer binary.Close()

	sum := sha256.New()
	if _, err := io.Copy(sum, binary); err != nil {
		return rand.Text()
	}
	return hex.EncodeToString(sum.Sum(nil))
})

// HasYielded reports whether the same request has yielded these files on this machine.
func (b *Build) HasYielded(files map[string][]byte) bool {
	return cache.Record{b.Request(), provenRecord(files)}.IsStored()
}

func (b *Build) recordProof() error {
	if b.config.SkipProof {
		return nil
	}

	proven := provenRecord(b.Files)
	return errors.Join(proven.Store(), cache.Record{b.Request(), proven}.Store())
}
