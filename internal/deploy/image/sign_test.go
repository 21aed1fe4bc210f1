package image_test

import (
	"bytes"
	"crypto"
	"encoding/base64"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/sigstore/sigstore/pkg/signature"
	"github.com/sigstore/sigstore/pkg/signature/payload"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/image"
	"observer-patch/test/framework/tier"
)

// newKey generates a key and returns its path.
func newKey(t *testing.T, kind, passphrase string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key")
	out, err := exec.Command("ssh-keygen", "-q", "-t", kind, "-N", passphrase, "-f", file).CombinedOutput()
	require.NoError(t, err, string(out))
	return file
}

// checkSignatures checks the signatures of an image with sigstore's library, and returns how many there are.
func checkSignatures(t *testing.T, repository name.Repository, digest, key string) int {
	t.Helper()
	pem, err := exec.Command("ssh-keygen", "-e", "-m", "PKCS8", "-f", key).Output()
	require.NoError(t, err)
	public := filepath.Join(t.TempDir(), "key.pem")
	require.NoError(t, os.WriteFile(public, pem, 0o644))
	verifier, err := signature.LoadVerifierFromPEMFile(public, crypto.SHA256)
	require.NoError(t, err)

	signatures, err := remote.Image(repository.Tag(strings.Replace(digest, ":", "-", 1) + ".sig"))
	require.NoError(t, err)
	m, err := signatures.Manifest()
	require.NoError(t, err)
	good := 0
	for _, l := range m.Layers {
		require.Equal(t, "application/vnd.dev.cosign.simplesigning.v1+json", string(l.MediaType))
		text := content(t, signatures, l.Digest)
		var signed payload.Cosign
		require.NoError(t, signed.UnmarshalJSON(text))
		require.Equal(t, digest, signed.Image.DigestStr())
		signature, err := base64.StdEncoding.DecodeString(l.Annotations["dev.cosignproject.cosign/signature"])
		require.NoError(t, err)
		if verifier.VerifySignature(bytes.NewReader(signature), bytes.NewReader(text)) == nil {
			good++
		}
		require.Error(t, verifier.VerifySignature(bytes.NewReader(signature), strings.NewReader("another payload")))
	}
	return good
}

func content(t *testing.T, i v1.Image, digest v1.Hash) []byte {
	t.Helper()
	l, err := i.LayerByDigest(digest)
	require.NoError(t, err)
	r, err := l.Compressed()
	require.NoError(t, err)
	defer r.Close()
	text, err := io.ReadAll(r)
	require.NoError(t, err)
	return text
}

func TestCosignCompatibility(t *testing.T) {
	tier.Slow(t)
	host := startRegistry(t, true)
	r, err := makeImage(t, baseOf(t, "opt/kafka/libs"), newBundle(t))
	require.NoError(t, err)
	first := newKey(t, "ecdsa", "")
	second := newKey(t, "ecdsa", "")
	// Signing again with the first key must not add a second signature for that key.
	for _, file := range []string{first, second, first} {
		key, err := image.ReadKey(file)
		require.NoError(t, err)
		_, err = r.Push(t.Context(), host+"/observer:4.1.0", image.Registry{}, key)
		require.NoError(t, err)
	}
	repository, err := name.NewRepository(host + "/observer")
	require.NoError(t, err)
	for _, digest := range []string{r.Digest, r.Images[0].Digest, r.Images[1].Digest} {
		require.Equal(t, 1, checkSignatures(t, repository, digest, first))
		require.Equal(t, 1, checkSignatures(t, repository, digest, second))
	}
}

func TestReadKeyRefusesUnsupportedKeys(t *testing.T) {
	other := filepath.Join(t.TempDir(), "cosign.key")
	require.NoError(t, os.WriteFile(other, []byte(
		"-----BEGIN ENCRYPTED SIGSTORE PRIVATE KEY-----\naGVsbG8=\n-----END ENCRYPTED SIGSTORE PRIVATE KEY-----\n"), 0o600))
	tests := []struct {
		name string
		file string
		want string
	}{
		{name: "Ed25519", file: newKey(t, "ed25519", ""), want: "unsupported key type"},
		{name: "encrypted", file: newKey(t, "ecdsa", "secret"), want: "passphrase protected"},
		{name: "public key", file: newKey(t, "ecdsa", "") + ".pub", want: "no key found"},
		{name: "cosign's format", file: other, want: "unsupported key type"},
		{name: "missing", file: filepath.Join(t.TempDir(), "no"), want: "no such file"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := image.ReadKey(test.file)
			require.ErrorContains(t, err, test.want)
		})
	}
}
