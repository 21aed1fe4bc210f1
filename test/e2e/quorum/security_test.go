package quorum

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"maps"
	"math/big"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// secureControllers adds the properties that enable SASL/PLAIN and mutual TLS on the controllers' listeners, so that
// quorum recovery can be tested on a secured cluster.
func secureControllers(t *testing.T, properties map[string]string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: "controller"},
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore:    time.Now().Add(-time.Hour),
		NotAfter:     time.Now().Add(time.Hour),
	}
	certificateDER, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificateDER}))
	privateKey := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))

	const prefix = "listener.name.controller."
	maps.Copy(properties, map[string]string{
		"listener.security.protocol.map":     "CONTROLLER:SASL_SSL,PLAINTEXT:PLAINTEXT",
		"sasl.mechanism.controller.protocol": "PLAIN",
		prefix + "sasl.enabled.mechanisms":   "PLAIN",
		prefix + "plain.sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule required " +
			`username="node" password="secret" user_node="secret";`,
		prefix + "ssl.client.auth":                "required",
		prefix + "ssl.keystore.type":              "PEM",
		prefix + "ssl.keystore.key":               privateKey,
		prefix + "ssl.keystore.certificate.chain": certificate,
		prefix + "ssl.truststore.type":            "PEM",
		prefix + "ssl.truststore.certificates":    certificate,
	})
}
