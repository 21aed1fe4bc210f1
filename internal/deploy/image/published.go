package image

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"net/http"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// Resolve returns the digest that ref currently points to.
func (r Registry) Resolve(ctx context.Context, ref string) (string, error) {
	parsed, err := r.parse(ref)
	if err != nil {
		return "", err
	}

	found, err := remote.Get(parsed, r.options(ctx, parsed)...)
	if err != nil {
		return "", withAdvice(err)
	}
	return found.Digest.String(), nil
}

// CheckPush returns an error unless the user's credentials allow an upload to the repository of ref.
func (r Registry) CheckPush(ref string) error {
	parsed, err := r.parse(ref)
	if err != nil {
		return err
	}
	return withAdvice(remote.CheckPushPermission(parsed, authn.DefaultKeychain, r.transport(parsed)))
}

// IsPublished reports whether ref points to the index with the given digest, and all manifests of that index exist in
// the registry. If key is not nil, the index and each image must also be signed with key. It writes nothing.
func (r Registry) IsPublished(ctx context.Context, ref, digest string, key *ecdsa.PrivateKey) (bool, error) {
	parsed, err := r.parse(ref)
	if err != nil {
		return false, err
	}

	published, err := isPublished(parsed, digest, key, r.options(ctx, parsed))
	if hasStatus(err, http.StatusNotFound) {
		return false, nil
	}
	return published, withAdvice(err)
}

func isPublished(ref name.Reference, digest string, key *ecdsa.PrivateKey, options []remote.Option) (bool, error) {
	found, err := remote.Get(ref, options...)
	if err != nil || found.Digest.String() != digest {
		return false, err
	}
	index, err := v1.ParseIndexManifest(bytes.NewReader(found.Manifest))
	if err != nil {
		return false, err
	}

	for _, entry := range append(index.Manifests, found.Descriptor) {
		if _, err := remote.Head(ref.Context().Digest(entry.Digest.String()), options...); err != nil {
			return false, err
		}
		if key == nil {
			continue
		}

		existing, err := readSignatures(ref.Context(), entry.Digest, options)
		if err != nil || !existing.include(&key.PublicKey) {
			return false, err
		}
	}
	return true, nil
}
