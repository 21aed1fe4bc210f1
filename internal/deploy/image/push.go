package image

import (
	"context"
	"crypto/ecdsa"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/samber/lo"
)

// Push uploads the images and their attachments, such as the SBOM, to ref, and returns the digest reference. If the
// registry lacks the OCI referrers API, the attachments are listed under a fallback tag. If key is non-nil, Push signs
// both the index and each image, because an admission policy may check either signature.
//
// Each tag is written at most once, as registries with immutable tags require. The tag ref is written last, so it never
// points to an image whose signature or attachments are missing. The exception is an attachment that the registry
// rejects, as GitLab does for unknown media types; see [PlatformImage.Unattached].
func (r *Result) Push(ctx context.Context, ref string, registry Registry, key *ecdsa.PrivateKey) (string, error) {
	if err := registry.CheckDestination(ref); err != nil {
		return "", err
	}
	to, err := registry.parse(ref)
	if err != nil {
		return "", err
	}
	if err := r.push(ctx, to, registry, key); err != nil {
		return "", fmt.Errorf("push %s: %w", ref, withAdvice(err))
	}
	return to.Context().Digest(r.Digest).String(), nil
}

func (r *Result) push(ctx context.Context, to name.Reference, registry Registry, key *ecdsa.PrivateKey) error {
	repo := to.Context()
	options := registry.options(ctx, to)
	upload := append(slices.Clone(options), remote.WithTransport(noFallbackTags{RoundTripper: registry.transport(to)}))

	digests := []string{r.Digest}
	for n, img := range r.images {
		i := &r.Images[n]
		if err := remote.Write(repo.Digest(i.Digest), img, upload...); err != nil {
			return err
		}

		attached, err := i.pushAttachments(repo, upload)
		if err != nil {
			return fmt.Errorf("attach the documents of %s: %w", i.Platform, err)
		}
		err = pushReferrers(repo.Digest(i.Digest), attached, options)
		if isRejected(err) {
			i.warnf("the registry stores the attachments, but rejected the list by which scanners find them (%v); "+
				"download them by digest", err)
		} else if err != nil {
			return fmt.Errorf("list the attachments of %s: %w", i.Platform, err)
		}

		err = attest(key, repo.Digest(i.Digest), r.attestations[i.Digest], options)
		if isRejected(err) {
			i.recordRejection(envelopeType, err, vexAdvice)
		} else if err != nil {
			return fmt.Errorf("attach the VEX document to %s: %w", i.Digest, err)
		}
		digests = append(digests, i.Digest)
	}

	if err := attest(key, repo.Digest(r.Digest), r.VEX, options); isRejected(err) {
		r.Images[0].warnf("the registry rejected the VEX document of the index %s (%v); %s", r.Digest, err, vexAdvice)
	} else if err != nil {
		return fmt.Errorf("attach the VEX document to %s: %w", r.Digest, err)
	}

	if key != nil {
		if err := remote.WriteIndex(repo.Digest(r.Digest), r.Index, upload...); err != nil {
			return err
		}
		for _, digest := range digests {
			hash, err := v1.NewHash(digest)
			if err != nil {
				return fmt.Errorf("sign %s: %w", digest, err)
			}
			if err := sign(key, repo, hash, options); err != nil {
				return fmt.Errorf("sign %s: %w", digest, err)
			}
		}
	}
	return remote.WriteIndex(to, r.Index, upload...)
}

// pushAttachments uploads the attachments of an image, and returns those that the registry has accepted.
func (p *PlatformImage) pushAttachments(repo name.Repository, options []remote.Option) ([]v1.Descriptor, error) {
	var accepted []v1.Descriptor
	rejected := map[string]error{}
	missing := maps.Clone(p.documents)
	for _, attachment := range p.attachments {
		manifest, err := attachment.Manifest()
		if err != nil {
			return nil, err
		}
		d, err := partial.Descriptor(attachment)
		if err != nil {
			return nil, err
		}
		d.ArtifactType = string(manifest.Config.MediaType)
		d.Annotations = manifest.Annotations

		err = remote.Write(repo.Digest(d.Digest.String()), attachment, options...)
		if isRejected(err) {
			rejected[d.ArtifactType] = err
			continue
		}
		if err != nil {
			return nil, err
		}
		accepted = append(accepted, *d)
		for _, layer := range manifest.Layers {
			delete(missing, layer.Annotations[titleAnnotation])
		}
	}

	// A document can be in two attachments, so a rejection does not imply that it is missing.
	p.MissingDocuments = slices.Sorted(maps.Keys(missing))
	for _, artifactType := range slices.Sorted(maps.Keys(rejected)) {
		advice := "scanners will not find it"
		if artifactType == DocumentsType {
			advice = "to get the missing files (" + strings.Join(p.MissingDocuments, ", ") +
				"), write an archive with 'observer-patch image --out', or with image.out in a recipe"
		}
		p.recordRejection(artifactType, rejected[artifactType], advice)
	}
	return accepted, nil
}

// isRejected reports whether err means that the registry rejected the content of an upload, so a retry cannot help.
func isRejected(err error) bool {
	return hasStatus(err, http.StatusBadRequest) ||
		hasStatus(err, http.StatusMethodNotAllowed) ||
		hasStatus(err, http.StatusUnsupportedMediaType)
}

const vexAdvice = "give your scanner the .openvex.json file instead"

func (p *PlatformImage) recordRejection(mediaType string, err error, advice string) {
	p.Unattached = lo.Union(p.Unattached, []string{mediaType})
	p.warnf("the registry rejected the attachment %s (%v); %s", mediaType, err, advice)
}

func (p *PlatformImage) warnf(format string, args ...any) {
	p.Warnings = lo.Union(p.Warnings, []string{fmt.Sprintf(format, args...)})
}

// pushReferrers makes the attachments of subject discoverable. If the registry does not list them as referrers, it adds
// them to the fallback tag in a single write (OCI distribution spec, "Referrers Tag Schema").
func pushReferrers(subject name.Digest, attachments []v1.Descriptor, options []remote.Option) error {
	index, err := remote.Referrers(subject, options...)
	if err != nil {
		return err
	}

	listed, err := index.IndexManifest()
	if err != nil {
		return err
	}

	all := slices.Clone(listed.Manifests)
	for _, d := range attachments {
		if !slices.ContainsFunc(all, func(e v1.Descriptor) bool { return e.Digest == d.Digest }) {
			all = append(all, d)
		}
	}

	if len(all) == len(listed.Manifests) {
		return nil
	}

	tag := subject.Context().Tag(strings.Replace(subject.DigestStr(), ":", "-", 1))
	return remote.Put(tag, referrersIndex(all), options...)
}

// referrersIndex is the manifest under a fallback tag.
type referrersIndex []v1.Descriptor

func (referrersIndex) MediaType() (types.MediaType, error) { return types.OCIImageIndex, nil }

func (r referrersIndex) RawManifest() ([]byte, error) {
	return json.Marshal(v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex, Manifests: r})
}

// noFallbackTags answers go-containerregistry's probe for the referrers API with success. The library would otherwise
// rewrite the fallback tag after each attachment, and its option to disable that makes the push fail.
type noFallbackTags struct{ http.RoundTripper }

func (t noFallbackTags) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet && path.Base(path.Dir(r.URL.Path)) == "referrers" {
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
	}
	return t.RoundTripper.RoundTrip(r)
}
