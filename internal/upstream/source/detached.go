package source

import (
	"context"

	"github.com/go-git/go-git/v5/plumbing/protocol/packp"
	"github.com/go-git/go-git/v5/plumbing/transport"
	"github.com/go-git/go-git/v5/plumbing/transport/client"
	"github.com/go-git/go-git/v5/plumbing/transport/file"
)

// go-git rejects a repository whose HEAD matches no reference, as after 'git clone --branch 4.1.0'. We ask only for
// tags and branches, so HEAD is hidden from it. Transports can only be registered globally.
func init() { client.InstallProtocol("file", headlessTransport{Transport: file.DefaultClient}) }

type headlessTransport struct{ transport.Transport }

// NewUploadPackSession implements [transport.Transport].
func (t headlessTransport) NewUploadPackSession(
	endpoint *transport.Endpoint, auth transport.AuthMethod,
) (transport.UploadPackSession, error) {
	session, err := t.Transport.NewUploadPackSession(endpoint, auth)
	if err != nil {
		return nil, err
	}
	return headlessSession{UploadPackSession: session}, nil
}

type headlessSession struct{ transport.UploadPackSession }

// AdvertisedReferencesContext returns the repository's references without HEAD.
func (s headlessSession) AdvertisedReferencesContext(ctx context.Context) (*packp.AdvRefs, error) {
	refs, err := s.UploadPackSession.AdvertisedReferencesContext(ctx)
	if err == nil {
		refs.Head = nil
	}
	return refs, err
}
