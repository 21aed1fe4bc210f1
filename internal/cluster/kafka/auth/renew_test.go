package auth

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
)

// option returns the value of a kgo option for a client.properties. Every use of it reads the credentials again.
func option(t *testing.T, file string, opt any) any {
	usual := renewAfter
	renewAfter = 0
	t.Cleanup(func() { renewAfter = usual })

	p, err := Load(file)
	require.NoError(t, err)
	opts, err := p.Options(func(string) {})
	require.NoError(t, err)
	client, err := kgo.NewClient(opts...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client.OptValue(opt)
}

func rewrite(t *testing.T, file, text string) {
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
}

func TestNewConnectionsUseRenewedStores(t *testing.T) {
	newIdentity := func(name string) *identity {
		return issue(t, name, x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}, nil)
	}
	old, renewed := newIdentity("old"), newIdentity("renewed")
	keys, trust := tempFile(t, old.keyPEM(t)+old.certPEM()), tempFile(t, old.certPEM())
	file := tempFile(t, "security.protocol=SSL\nssl.keystore.type=PEM\nssl.truststore.type=PEM\n"+
		"ssl.keystore.location="+keys+"\nssl.truststore.location="+trust)
	dial := option(t, file, kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))

	// clientName connects to a broker with the given identity, and returns the name that the client presents.
	clientName := func(broker *identity) string {
		listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
			Certificates: []tls.Certificate{{Certificate: [][]byte{broker.cert.Raw}, PrivateKey: broker.key}},
			ClientAuth:   tls.RequireAnyClientCert,
		})
		require.NoError(t, err)
		defer listener.Close()

		accepted := make(chan *tls.Conn, 1)
		go func() {
			defer close(accepted)
			if conn, err := listener.Accept(); err == nil && conn.(*tls.Conn).HandshakeContext(t.Context()) == nil {
				accepted <- conn.(*tls.Conn)
			}
		}()
		conn, err := dial(t.Context(), "tcp", listener.Addr().String())
		require.NoError(t, err)
		defer conn.Close()

		server := <-accepted
		require.NotNil(t, server)
		defer server.Close()
		return server.ConnectionState().PeerCertificates[0].Subject.CommonName
	}
	require.Equal(t, "old", clientName(old))

	rewrite(t, keys, renewed.keyPEM(t))
	require.Equal(t, "old", clientName(old), "the key store is only half written")
	rewrite(t, keys, renewed.keyPEM(t)+renewed.certPEM())
	require.Equal(t, "renewed", clientName(old))
	rewrite(t, trust, renewed.certPEM())
	require.Equal(t, "renewed", clientName(renewed))
	rewrite(t, file, "")
	require.Equal(t, "renewed", clientName(renewed), "client.properties is being replaced")
}

func TestNewConnectionsUseARenewedPassword(t *testing.T) {
	properties := func(password string) string {
		return "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
			jaas("plain.PlainLoginModule", "username=ann password="+password)
	}
	file := tempFile(t, properties("old"))
	mechanism := option(t, file, kgo.SASL).([]sasl.Mechanism)[0]

	rewrite(t, file, properties("renewed"))
	_, message, err := mechanism.Authenticate(t.Context(), "kafka:9092")
	require.NoError(t, err)
	require.Equal(t, "\x00ann\x00renewed", string(message))
}
