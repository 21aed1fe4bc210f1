package kafka

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
)

func TestConnectionErrorHints(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	own := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1)},
		NotAfter:     time.Now().Add(time.Hour),
	}
	cert, err := x509.CreateCertificate(rand.Reader, own, own, &key.PublicKey, key)
	require.NoError(t, err)
	secure := kfake.TLS(&tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}}})
	for name, c := range map[string]struct {
		broker         kfake.Opt
		settings, want string
	}{
		"a trust store": {
			secure, "security.protocol=SSL", "signed by an unknown authority; name a trust store with ssl.truststore.location",
		},
		"TLS":     {secure, "", "does this port expect TLS or SASL"},
		"a login": {kfake.EnableSASL(), "", "does this port expect TLS or SASL"},
	} {
		t.Run(name, func(t *testing.T) {
			fake := kfake.MustCluster(kfake.NumBrokers(1), c.broker)
			defer fake.Close()
			file := filepath.Join(t.TempDir(), "client.properties")
			require.NoError(t, os.WriteFile(file, []byte(c.settings), 0o600))
			client, err := Connect(Settings{Bootstrap: fake.ListenAddrs(), CommandConfig: file}, func(string) {})
			require.NoError(t, err)
			defer client.Close()
			_, err = client.Snapshot(t.Context())
			require.ErrorContains(t, err, c.want)
		})
	}
}

func TestIsRetriable(t *testing.T) {
	for _, c := range []struct {
		err  error
		want bool
	}{
		{nil, false},
		{&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}, true},
		{io.EOF, true},
		{context.DeadlineExceeded, true},
		{context.Canceled, false},
		{kerr.CoordinatorNotAvailable, true},
		{kerr.SaslAuthenticationFailed, false},
		{kerr.ClusterAuthorizationFailed, false},
		{&net.OpError{Op: "remote error", Err: tls.AlertError(42)}, false},
		{&tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}, false},
		{tls.RecordHeaderError{Msg: "first record does not look like a TLS handshake"}, false},
	} {
		err := c.err
		if err != nil {
			err = fmt.Errorf("ask: %w", errors.Join(err))
		}
		assert.Equal(t, c.want, isRetriable(err), "%v", c.err)
	}
}
