package auth

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// docs/operate/connecting.md specifies the behavior that this package's tests expect. The tests in test/e2e/login
// compare that behavior with Kafka's Java client.

func tempFile(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

func load(t *testing.T, properties string) Properties {
	p, err := Load(tempFile(t, properties))
	require.NoError(t, err)
	return p
}

// configure does what a command does with a client.properties before it connects.
func configure(t *testing.T, properties string) (warnings []string, err error) {
	p, err := Load(tempFile(t, properties))
	if err != nil {
		return nil, err
	}

	_, err = p.Options(func(warning string) { warnings = append(warnings, warning) })
	return warnings, err
}

// firstMessage returns what a broker receives at the beginning of a SASL exchange.
func firstMessage(t *testing.T, properties string) (string, error) {
	p := load(t, properties)
	mechanism, err := saslMechanism(p, func(string) {})
	if err != nil {
		return "", err
	}
	require.Equal(t, p.Get("sasl.mechanism"), mechanism.Name())

	_, message, err := mechanism.Authenticate(t.Context(), "kafka:9092")
	return string(message), err
}

func jaas(module, options string) string {
	return "sasl.jaas.config=org.apache.kafka.common.security." + module + " required " + options + ";\n"
}

// identity is a certificate with its key.
type identity struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// issue signs a template. Without an issuer, the result is self-signed.
func issue(t *testing.T, name string, template x509.Certificate, issuer *identity) *identity {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template.Subject.CommonName = name
	template.BasicConstraintsValid = true
	template.NotAfter = cmp.Or(template.NotAfter, time.Now().AddDate(1, 0, 0))
	issuer = cmp.Or(issuer, &identity{cert: &template, key: key})

	der, err := x509.CreateCertificate(rand.Reader, &template, issuer.cert, key.Public(), issuer.key)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return &identity{cert: cert, key: key}
}

func (id *identity) certPEM() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: id.cert.Raw}))
}

func (id *identity) keyPEM(t *testing.T) string {
	der, err := x509.MarshalPKCS8PrivateKey(id.key)
	require.NoError(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}
