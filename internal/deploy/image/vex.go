package image

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"

	"observer-patch/internal/pipeline/bundle"
)

// cosign's attestation format, which 'trivy --vex oci' reads (sigstore/cosign, specs/ATTESTATION_SPEC.md).
const (
	envelopeType     = "application/vnd.dsse.envelope.v1+json"
	statementType    = "https://in-toto.io/Statement/v0.1"
	vexPredicateType = "https://openvex.dev/ns"
)

// maxEnvelopeBytes limits how much of an attestation in the registry is read.
const maxEnvelopeBytes = 16 << 20

// addVEX generates the OpenVEX documents, which tell scanners which CVEs the backports fix. Scanners identify an image
// by the digest of its index. A document must therefore contain that digest, and can be generated only after the index
// is complete.
func (s Spec) addVEX(r *Result) (err error) {
	if s.VEX == nil {
		return nil
	}

	r.attestations = map[string][]byte{}
	digests := []string{r.Digest}
	var jars []bundle.Library
	for _, img := range r.Images {
		if r.attestations[img.Digest], err = s.VEX.Document(s.Bundle, img.inventory, img.Digest); err != nil {
			return err
		}
		digests = append(digests, img.Digest)
		jars = append(jars, img.inventory...)
	}

	r.VEX, err = s.VEX.Document(s.Bundle, jars, digests...)
	return err
}

// envelope is a DSSE envelope (secure-systems-lab/dsse, envelope.md).
type envelope struct {
	PayloadType string              `json:"payloadType"`
	Payload     []byte              `json:"payload"`
	Signatures  []envelopeSignature `json:"signatures"`
}

type envelopeSignature struct {
	Signature []byte `json:"sig"`
}

// digest returns what a signature covers: the SHA-256 of DSSE's pre-authentication encoding.
func (e envelope) digest() []byte {
	encoded := fmt.Appendf(nil, "DSSEv1 %d %s %d %s", len(e.PayloadType), e.PayloadType, len(e.Payload), e.Payload)
	sum := sha256.Sum256(encoded)
	return sum[:]
}

// newEnvelope wraps an OpenVEX document in an in-toto statement about subject. The envelope is signed unless key is
// nil.
func newEnvelope(key *ecdsa.PrivateKey, subject name.Digest, document []byte) (envelope, error) {
	algorithm, sum, _ := strings.Cut(subject.DigestStr(), ":")
	statement, err := json.Marshal(map[string]any{
		"_type":         statementType,
		"subject":       []bundle.Resource{{Name: subject.Context().Name(), Digest: map[string]string{algorithm: sum}}},
		"predicateType": vexPredicateType,
		"predicate":     json.RawMessage(document),
	})
	if err != nil {
		return envelope{}, err
	}

	e := envelope{PayloadType: "application/vnd.in-toto+json", Payload: statement, Signatures: []envelopeSignature{}}
	if key == nil {
		return e, nil
	}

	signature, err := ecdsa.SignASN1(rand.Reader, key, e.digest())
	e.Signatures = append(e.Signatures, envelopeSignature{Signature: signature})
	return e, err
}

// isIn reports whether layer contains the same statement as e. If key is not nil, the statement must also be signed
// with key.
func (e envelope) isIn(layer v1.Layer, key *ecdsa.PrivateKey) bool {
	content, err := layer.Compressed()
	if err != nil {
		return false
	}
	defer content.Close()

	var found envelope
	if err := json.NewDecoder(io.LimitReader(content, maxEnvelopeBytes)).Decode(&found); err != nil {
		return false
	}
	if !bytes.Equal(found.digest(), e.digest()) {
		return false
	}

	isByKey := func(s envelopeSignature) bool { return ecdsa.VerifyASN1(&key.PublicKey, e.digest(), s.Signature) }
	return key == nil || slices.ContainsFunc(found.Signatures, isByKey)
}

// attest pushes an OpenVEX document as an attestation of subject, unless it is nil or already in the registry. key may
// be nil.
func attest(key *ecdsa.PrivateKey, subject name.Digest, document []byte, options []remote.Option) error {
	if document == nil {
		return nil
	}
	attestation, err := newEnvelope(key, subject, document)
	if err != nil {
		return err
	}

	tag, attestations, err := readCosignTag(subject, ".att", options)
	if err != nil {
		return err
	}
	layers, err := attestations.Layers()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(layers, func(layer v1.Layer) bool { return attestation.isIn(layer, key) }) {
		return nil
	}

	text, err := json.Marshal(attestation)
	if err != nil {
		return err
	}
	attestations, err = mutate.Append(attestations, mutate.Addendum{
		Layer:       static.NewLayer(text, envelopeType),
		Annotations: map[string]string{signatureKey: "", "predicateType": vexPredicateType},
	})
	if err != nil {
		return err
	}
	return remote.Write(tag, attestations, options...)
}
