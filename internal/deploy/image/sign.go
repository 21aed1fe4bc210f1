package image

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/ssh"
	"golang.org/x/text/encoding"

	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// cosign's signature format, which admission policies read (sigstore/cosign, specs/SIGNATURE_SPEC.md).
const (
	payloadType  = "application/vnd.dev.cosign.simplesigning.v1+json"
	signatureKey = "dev.cosignproject.cosign/signature"
)

// ReadKey reads an unencrypted OpenSSH or PEM private key. Only ECDSA P-256 is accepted, which all admission
// controllers support. Errors are [errkind.Invalid].
func ReadKey(file string) (*ecdsa.PrivateKey, error) {
	text, err := textutil.ReadFile(file, maxPEMBytes, encoding.Nop)
	if err != nil {
		return nil, errkind.Invalid.Errorf("signing key: %w", err)
	}

	parsed, err := ssh.ParseRawPrivateKey(text)
	if key, ok := parsed.(*ecdsa.PrivateKey); ok && key.Curve == elliptic.P256() {
		return key, nil
	}
	if err == nil {
		err = errors.New("unsupported key type")
	}

	return nil, errkind.Invalid.Errorf("signing key %s: expected an ECDSA key on P-256 without a passphrase, "+
		"as created by 'ssh-keygen -t ecdsa': %w", file, err)
}

// payload is the simple signing payload; see containers-signature(5).
type payload struct {
	Critical struct {
		Identity struct {
			Reference string `json:"docker-reference"`
		} `json:"identity"`
		Image struct {
			Digest string `json:"docker-manifest-digest"`
		} `json:"image"`
		Type string `json:"type"`
	} `json:"critical"`
	Optional map[string]string `json:"optional"`
}

// signatures holds the cosign signatures that a registry stores for one digest.
type signatures struct {
	tag      name.Tag
	artifact v1.Image
	manifest *v1.Manifest
	// payload is the text that we sign for the digest.
	payload []byte
}

func readSignatures(repo name.Repository, digest v1.Hash, options []remote.Option) (s signatures, err error) {
	var p payload
	// Like cosign, sign the repository name without the tag. One signature is then valid for every tag of this digest, and
	// a registry with immutable tags never has to replace it.
	p.Critical.Identity.Reference = repo.Name()
	p.Critical.Image.Digest = digest.String()
	p.Critical.Type = "cosign container image signature"
	if s.payload, err = json.Marshal(p); err != nil {
		return s, err
	}

	s.tag, s.artifact, err = readCosignTag(repo.Digest(digest.String()), ".sig", options)
	if err != nil {
		return s, err
	}

	s.manifest, err = s.artifact.Manifest()
	return s, err
}

// include reports whether s contains a valid signature of s.payload by key.
func (s signatures) include(key *ecdsa.PublicKey) bool {
	sum := sha256.Sum256(s.payload)
	return slices.ContainsFunc(s.manifest.Layers, func(layer v1.Descriptor) bool {
		hasPayload := layer.Digest.Hex == hex.EncodeToString(sum[:])
		signature, err := base64.StdEncoding.DecodeString(layer.Annotations[signatureKey])
		return err == nil && hasPayload && ecdsa.VerifyASN1(key, sum[:], signature)
	})
}

// sign pushes a signature for digest, unless key has already signed it.
func sign(key *ecdsa.PrivateKey, repo name.Repository, digest v1.Hash, options []remote.Option) error {
	existing, err := readSignatures(repo, digest, options)
	if err != nil || existing.include(&key.PublicKey) {
		return err
	}

	sum := sha256.Sum256(existing.payload)
	signature, err := ecdsa.SignASN1(rand.Reader, key, sum[:])
	if err != nil {
		return err
	}

	artifact, err := mutate.Append(existing.artifact, mutate.Addendum{
		Layer:       static.NewLayer(existing.payload, payloadType),
		Annotations: map[string]string{signatureKey: base64.StdEncoding.EncodeToString(signature)},
	})
	if err != nil {
		return err
	}
	return remote.Write(existing.tag, artifact, options...)
}

// readCosignTag returns the tag under which cosign stores the signatures (.sig) or attestations (.att) of subject, and
// the image at that tag. The image has one layer per signature or attestation, and no layers if the tag does not exist.
func readCosignTag(subject name.Digest, suffix string, options []remote.Option) (name.Tag, v1.Image, error) {
	tag := subject.Context().Tag(strings.Replace(subject.DigestStr(), ":", "-", 1) + suffix)
	content, err := remote.Image(tag, options...)
	if hasStatus(err, http.StatusNotFound) {
		return tag, asOCI(empty.Image, types.OCIConfigJSON), nil
	}
	return tag, content, err
}
