package kafka

import (
	"crypto/tls"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A retriable error marks a broker as unresponsive, or the quorum as lost.
func TestFailedLoginIsNotRetriable(t *testing.T) {
	t.Chdir(t.TempDir())
	web := httptest.NewTLSServer(http.NotFoundHandler()) // provides a certificate for 127.0.0.1
	web.Close()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})
	require.NoError(t, os.WriteFile("trust.pem", certificate, 0o600))

	for name, tt := range map[string]struct {
		broker     kfake.Opt
		properties string
	}{
		"the broker rejects the certificate": {
			broker: kfake.TLS(&tls.Config{
				Certificates: web.TLS.Certificates,
				ClientAuth:   tls.RequireAnyClientCert,
				MaxVersion:   tls.VersionTLS12, // with 1.3, kfake's reset can overtake the alert
			}),
			properties: "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=trust.pem",
		},
		"no token is available": {
			broker: kfake.EnableSASL(),
			properties: "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n" +
				"sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;\n" +
				"sasl.login.callback.handler.class=" +
				"org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler\n" +
				"sasl.oauthbearer.token.endpoint.url=file:missing",
		},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := kfake.MustCluster(kfake.NumBrokers(1), tt.broker)
			defer cluster.Close()
			cluster.ControlKey(kmsg.SASLHandshake.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
				cluster.KeepControl()
				return req.ResponseKind(), nil, true // accepts every mechanism
			})

			file := filepath.Join(t.TempDir(), "client.properties")
			require.NoError(t, os.WriteFile(file, []byte(tt.properties), 0o600))
			client, err := Connect(Settings{Bootstrap: cluster.ListenAddrs(), CommandConfig: file}, func(string) {})
			require.NoError(t, err)
			defer client.Close()

			_, err = client.Snapshot(t.Context())
			require.Error(t, err)
			require.False(t, isRetriable(err), err)
			require.ErrorContains(t, err, "cannot log in")
		})
	}
}
