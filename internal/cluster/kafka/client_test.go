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
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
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
	tests := []struct {
		name     string
		broker   kfake.Opt
		settings string
		want     string
	}{
		{
			name:     "the client has no trust store",
			broker:   secure,
			settings: "security.protocol=SSL",
			want:     "signed by an unknown authority; specify a trust store with ssl.truststore.location",
		},
		{name: "the client does not use TLS", broker: secure, settings: "", want: "this port expects TLS or SASL"},
		{
			name:     "the client does not use SASL",
			broker:   kfake.EnableSASL(),
			settings: "",
			want:     "this port expects TLS or SASL",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			fake := kfake.MustCluster(kfake.NumBrokers(1), test.broker)
			defer fake.Close()
			file := filepath.Join(t.TempDir(), "client.properties")
			require.NoError(t, os.WriteFile(file, []byte(test.settings), 0o600))
			settings := Settings{Bootstrap: fake.ListenAddrs(), CommandConfig: file, Timeouts: patient}
			client, err := Connect(settings, func(string) {})
			require.NoError(t, err)
			defer client.Close()
			_, err = client.Snapshot(t.Context())
			require.ErrorContains(t, err, test.want)
		})
	}
}

func TestEveryRequestOnAClosedConnectionGetsTheHint(t *testing.T) {
	fake := kfake.MustCluster(kfake.NumBrokers(1), kfake.EnableSASL())
	defer fake.Close()
	client, err := Connect(Settings{Bootstrap: fake.ListenAddrs(), Timeouts: patient}, func(string) {})
	require.NoError(t, err)
	defer client.Close()

	// The requests share a connection, so that most of them fail while they are queued.
	var requests sync.WaitGroup
	for range 50 {
		requests.Go(func() {
			_, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client.transport)
			assert.ErrorIs(t, client.explainUnreachable(err), errClosed)
		})
	}
	requests.Wait()

	for _, other := range []error{context.DeadlineExceeded, syscall.ECONNREFUSED, &net.DNSError{IsTemporary: true}} {
		assert.NotErrorIs(t, client.explainUnreachable(other), errClosed)
	}
}

// deadProxy returns an address that closes each connection after the first request.
func deadProxy(t *testing.T) string {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = socket.Close() })

	go func() {
		for {
			conn, err := socket.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Read(make([]byte, 1024)) // unread data would turn the close into a reset
			_ = conn.Close()
		}
	}()
	return socket.Addr().String()
}

func TestAProxyOfADeadBrokerIsNoSecurityProblem(t *testing.T) {
	fake := kfake.MustCluster(kfake.NumBrokers(1))
	defer fake.Close()
	seeds := append([]string{deadProxy(t), deadProxy(t)}, fake.ListenAddrs()...)
	client, err := Connect(Settings{Bootstrap: seeds, Timeouts: patient}, func(string) {})
	require.NoError(t, err)
	defer client.Close()

	// kgo uses the seed brokers in turn, so send one request for each seed.
	for range seeds {
		_, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), client.transport)
		require.NoError(t, err)
	}

	_, err = client.discover(t.Context())
	require.NoError(t, err)
	closed := &kgo.ErrFirstReadEOF{}
	assert.NotContains(t, client.explainUnreachable(closed).Error()+Reason(closed, ""), "TLS")
}

func TestIsRetriable(t *testing.T) {
	tests := []struct {
		name string
		err  error
		want bool
	}{
		{name: "no error", err: nil, want: false},
		{name: "the connection is refused", err: &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}, want: true},
		{name: "the connection is closed", err: io.EOF, want: true},
		{name: "a timeout", err: context.DeadlineExceeded, want: true},
		{name: "the caller gave up", err: context.Canceled, want: false},
		{name: "a retriable Kafka error", err: kerr.CoordinatorNotAvailable, want: true},
		{name: "a wrong password", err: kerr.SaslAuthenticationFailed, want: false},
		{name: "a missing ACL", err: kerr.ClusterAuthorizationFailed, want: false},
		{
			name: "a rejected client certificate",
			err:  &net.OpError{Op: "remote error", Err: tls.AlertError(42)},
			want: false,
		},
		{
			name: "an untrusted broker",
			err:  &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}},
			want: false,
		},
		{
			name: "a port without TLS",
			err:  tls.RecordHeaderError{Msg: "first record does not look like a TLS handshake"},
			want: false,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			err := test.err
			if err != nil {
				err = fmt.Errorf("ask: %w", errors.Join(err))
			}
			assert.Equal(t, test.want, isRetriable(err))
		})
	}
}
