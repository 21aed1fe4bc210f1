package image

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/go-containerregistry/pkg/v1/remote"
	"golang.org/x/text/encoding"

	"observer-patch/internal/textutil"
)

const (
	systemCertsDir = "/etc/containers/certs.d"
	// maxPEMBytes limits a file with keys or certificates.
	maxPEMBytes = 16 << 20
)

// certificateFiles returns the files that Podman and Docker would read for a registry; see containers-certs.d(5).
func certificateFiles(registry string) (files []string) {
	dirs := []string{systemCertsDir, "/etc/docker/certs.d"}
	if home, err := os.UserHomeDir(); err == nil {
		for _, dir := range []string{".config/containers", ".config/docker", ".docker"} {
			dirs = append(dirs, filepath.Join(home, dir, "certs.d"))
		}
	}

	for _, dir := range dirs {
		entries, _ := os.ReadDir(filepath.Join(dir, registry)) // Docker's directory is often for root only
		for _, entry := range entries {
			files = append(files, filepath.Join(dir, registry, entry.Name()))
		}
	}
	return files
}

// trustingTransport returns a transport with the registry's CAs and client certificates. If one of their files is
// unusable, each request fails with the reason.
func trustingTransport(registry string) http.RoundTripper {
	files := certificateFiles(registry)
	if len(files) == 0 {
		return remote.DefaultTransport
	}

	config, err := readTLSConfig(files)
	if err != nil {
		return failingTransport{err: err}
	}
	trusting := remote.DefaultTransport.(*http.Transport).Clone()
	trusting.TLSClientConfig = config
	return trusting
}

func readTLSConfig(files []string) (*tls.Config, error) {
	roots, err := x509.SystemCertPool()
	if err != nil {
		return nil, err
	}

	config := &tls.Config{RootCAs: roots}
	for _, file := range files {
		switch filepath.Ext(file) {
		case ".crt":
			text, err := textutil.ReadFile(file, maxPEMBytes, encoding.Nop)
			if err != nil {
				return nil, err
			}
			if !roots.AppendCertsFromPEM(text) {
				return nil, fmt.Errorf("%s has no certificate in PEM format; convert it with 'openssl x509'", file)
			}
		case ".cert":
			pair, err := tls.LoadX509KeyPair(file, strings.TrimSuffix(file, ".cert")+".key")
			if err != nil {
				return nil, fmt.Errorf("client certificate %s: %w; the name of a CA must end in .crt", file, err)
			}
			config.Certificates = append(config.Certificates, pair)
		}
	}
	return config, nil
}

type failingTransport struct{ err error }

func (t failingTransport) RoundTrip(*http.Request) (*http.Response, error) { return nil, t.err }
