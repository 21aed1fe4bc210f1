package image

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"observer-patch/internal/errkind"
	"observer-patch/internal/stall"
)

// Registry configures registry access. Credentials come from the Docker and Podman keychains.
type Registry struct {
	// Insecure allows plain HTTP. Loopback addresses do not need it.
	Insecure bool
	// Timeout limits how long an upload or a download may make no progress. Zero means two minutes.
	Timeout time.Duration
}

// Check returns an [errkind.Invalid] error unless ref is a valid reference to read from. It may omit the registry,
// which then is Docker Hub, if it has a tag or a digest.
func (r Registry) Check(ref string) error {
	_, err := r.parse(ref)
	return err
}

// CheckDestination is like [Registry.Check] for a reference to push to. It requires a registry, so that a private build
// is never published on Docker Hub by accident.
func (r Registry) CheckDestination(ref string) error {
	parsed, err := r.parse(ref)
	switch {
	case err != nil:
		return err
	case strings.Contains(ref, "@"):
		return errkind.Invalid.Errorf("image %q: the digest is a result of the build; specify only a tag", ref)
	case parsed.String() != ref:
		return missingRegistryError(ref, parsed.String())
	}
	return nil
}

func missingRegistryError(ref, example string) error {
	return errkind.Invalid.Errorf("image %q: include the registry, for example %s", ref, example)
}

// IsPlainHTTP reports whether the registry of ref responds only to plain HTTP. It is false if it does not respond.
func (r Registry) IsPlainHTTP(ctx context.Context, ref string) bool {
	parsed, err := r.parse(ref)
	if err != nil {
		return false
	}
	challenge, err := transport.Ping(ctx, parsed.Context().Registry, r.transport(parsed))
	return err == nil && challenge.Insecure
}

// transportPrefix matches the prefixes with which podman, skopeo and buildx say where an image is. They would be
// mistaken for the name of a registry or of an image on Docker Hub.
var transportPrefix = regexp.MustCompile(`^([a-z-]+://|(?:oci|dir|oci-archive|docker-archive):)\D`)

// parse parses a reference; see [Registry.Check]. The String method of the result includes the registry.
func (r Registry) parse(ref string) (name.Reference, error) {
	if match := transportPrefix.FindStringSubmatch(ref); match != nil {
		return nil, errkind.Invalid.Errorf("image %q: omit the prefix %q", ref, match[1])
	}

	options := []name.Option{name.WithDefaultRegistry("")}
	if r.Insecure {
		options = append(options, name.Insecure)
	}

	parsed, err := name.ParseReference(ref, options...)
	if err != nil {
		return nil, errkind.Invalid.Errorf("image %q: %w", ref, err)
	}

	if parsed.Context().RegistryStr() != "" {
		return parsed, nil
	}

	if strings.Contains(ref, ".tar:") {
		return nil, errkind.Invalid.Errorf("image %q: specify an archive by its path, without a tag", ref)
	}

	qualified := "docker.io/" + ref
	if !strings.Contains(ref, "/") {
		qualified = "docker.io/library/" + ref
	}
	if !strings.Contains(ref, ":") {
		// This may be a misspelled path, such as build/base, and anybody could publish an image under that name.
		return nil, missingRegistryError(ref, qualified+":"+name.DefaultTag)
	}
	return r.parse(qualified)
}

func (r Registry) transport(ref name.Reference) http.RoundTripper {
	base := trustingTransport(ref.Context().RegistryStr())
	limited := stall.Transport{Base: base, Limit: cmp.Or(r.Timeout, 2*time.Minute)}
	return noClaimedDigests{RoundTripper: limited}
}

// noClaimedDigests removes the Docker-Content-Digest header from downloads. If the Content-Type is that of a signed
// schema 1 manifest, go-containerregistry trusts this header instead of hashing the content. A malicious registry could
// then serve any image for a digest.
type noClaimedDigests struct{ http.RoundTripper }

func (t noClaimedDigests) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(r)
	if err == nil && r.Method == http.MethodGet {
		response.Header.Del("Docker-Content-Digest")
	}
	return response, err
}

// backoff makes five attempts within 15 seconds. Tests shorten the pauses.
var backoff = remote.Backoff{Duration: time.Second, Factor: 2, Jitter: 0.1, Steps: 5}

func (r Registry) options(ctx context.Context, ref name.Reference) []remote.Option {
	return []remote.Option{
		remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain),
		remote.WithTransport(r.transport(ref)), remote.WithRetryBackoff(backoff),
	}
}

// hasStatus reports whether err is a registry's response with that HTTP status.
func hasStatus(err error, status int) bool {
	response, ok := errors.AsType[*transport.Error](err)
	return ok && response.StatusCode == status
}

// withAdvice adds the remedy to the common errors of a transfer.
func withAdvice(err error) error {
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case isUntrusted:
		return fmt.Errorf("%w; if the registry has a private CA, copy its certificate to %s/REGISTRY/ca.crt",
			err, systemCertsDir)
	case errors.Is(err, stall.ErrStalled):
		return fmt.Errorf("%w; check the connection to the registry, and try again", err)
	case isBroken(err):
		return fmt.Errorf("%w; the connection to the registry broke repeatedly, so check it and any proxy", err)
	case hasStatus(err, http.StatusTooManyRequests):
		return fmt.Errorf("%w; the registry limits your requests, so log in, use a mirror, or try again later", err)
	case hasStatus(err, http.StatusUnauthorized):
		return fmt.Errorf("%w; log in with 'docker login', or set REGISTRY_AUTH_FILE to Podman's auth.json", err)
	}
	return err
}
