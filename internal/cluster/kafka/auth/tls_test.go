package auth

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"software.sslmate.com/src/go-pkcs12"
)

func TestServerCertificates(t *testing.T) {
	type cert = x509.Certificate
	withExtension := func(critical bool, value string, oid ...int) cert {
		return cert{ExtraExtensions: []pkix.Extension{{Id: oid, Critical: critical, Value: []byte(value)}}}
	}
	netscapeClient := withExtension(false, "\x03\x02\x07\x80", 2, 16, 840, 1, 113730, 1, 1)
	criticalCRL := withExtension(true, "\x30\x00", 2, 5, 29, 31)
	directoryConstraint := withExtension(false, "\x30\x08\xa0\x06\x30\x04\xa4\x02\x30\x00", 2, 5, 29, 30)

	const anyHost = "ssl.endpoint.identification.algorithm="
	root := issue(t, "root", cert{IsCA: true}, nil)
	trust := "ssl.truststore.type=PEM\nssl.truststore.location=" + tempFile(t, root.certPEM()) + "\n"

	tests := []struct {
		name string
		// host is the address of the broker, by default kafka. It is also the common name of leaf.
		host       string
		leaf, ca   cert
		properties string
		refusal    string
	}{
		{name: "a DNS name", leaf: cert{DNSNames: []string{"kafka"}, KeyUsage: x509.KeyUsageDigitalSignature}},
		{name: "only a common name"},
		{name: "a DNS name hides the common name", leaf: cert{DNSNames: []string{"other"}}, refusal: "not kafka"},
		{name: "an IP address", host: "10.0.0.1", leaf: cert{IPAddresses: []net.IP{{10, 0, 0, 1}}}},
		{name: "an IP address as the common name", host: "10.0.0.1", refusal: "SANs"},
		{
			name:    "a common name under name constraints",
			ca:      cert{PermittedDNSDomains: []string{"other"}},
			refusal: "Common Name",
		},
		{name: "host name verification can be disabled", leaf: cert{DNSNames: []string{"other"}}, properties: anyHost},
		{
			name:       "the chain is verified even without host name verification",
			ca:         cert{NotAfter: time.Unix(1, 0)},
			properties: anyHost,
			refusal:    "expired",
		},
		{name: "a key that must not sign", leaf: cert{KeyUsage: x509.KeyUsageKeyEncipherment}, refusal: "key usage"},
		{name: "a client's certificate", leaf: netscapeClient, refusal: "key usage"},
		{name: "mandatory revocation checks", leaf: criticalCRL, refusal: "revocation"},
		{name: "directory name constraints", ca: directoryConstraint, refusal: "directory name"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			broker := cmp.Or(test.host, "kafka")
			test.ca.IsCA = true
			ca := issue(t, "intermediate", test.ca, root)
			chain := []*cert{issue(t, broker, test.leaf, ca).cert, ca.cert}
			client, err := newTLSClient(load(t, trust+test.properties), func(string) {})
			require.NoError(t, err)

			err = client.configFor(broker).VerifyConnection(tls.ConnectionState{PeerCertificates: chain})

			if test.refusal == "" {
				assert.NoError(t, err)
			} else {
				assert.ErrorContains(t, err, test.refusal)
			}
		})
	}
}

func TestTLSVersions(t *testing.T) {
	tests := []struct {
		name           string
		properties     string
		oldest, newest uint16
	}{
		{name: "the default", oldest: tls.VersionTLS12, newest: tls.VersionTLS13},
		{name: "an older protocol", properties: "ssl.protocol=TLSv1.2", oldest: tls.VersionTLS12, newest: tls.VersionTLS12},
		{
			name:       "an obsolete version is ignored",
			properties: "ssl.enabled.protocols=TLSv1.1, TLSv1.3",
			oldest:     tls.VersionTLS13,
			newest:     tls.VersionTLS13,
		},
		{
			name:       "cipher suites can disable TLS 1.3",
			properties: "ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
			oldest:     tls.VersionTLS12,
			newest:     tls.VersionTLS12,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			config, err := protocolConfig(load(t, test.properties))

			require.NoError(t, err)
			assert.Equal(t, test.oldest, config.MinVersion)
			assert.Equal(t, test.newest, config.MaxVersion)
		})
	}
}

func TestKeyStoreOfAListener(t *testing.T) {
	id := issue(t, "kafka", x509.Certificate{}, nil)
	encoded, err := pkcs12.Modern.Encode(id.key, id.cert, nil, "secret")
	require.NoError(t, err)
	store := "ssl.keystore.location=" + tempFile(t, string(encoded)) + "\nssl.keystore.password=secret\n"
	oneLine := strings.NewReplacer("\n", `\n`).Replace
	inline := "ssl.keystore.key=" + oneLine(id.keyPEM(t)) + "\nssl.keystore.certificate.chain=" + oneLine(id.certPEM())

	tests := []struct {
		name       string
		properties string
		refusal    string
	}{
		{name: "PKCS12", properties: store},
		{name: "inline PEM", properties: "ssl.keystore.type=PEM\n" + inline},
		{name: "a separate key password", properties: store + "ssl.key.password=wrong", refusal: "ssl.key.password"},
		{
			name:       "a setting for this listener overrides the general setting",
			properties: store + "listener.name.internal.ssl.keystore.location=/missing",
			refusal:    "/missing",
		},
		{
			name:       "a setting for another listener is ignored",
			properties: store + "listener.name.public.ssl.keystore.location=/missing",
		},
		{name: "no store", refusal: "no key store"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			pairs, err := load(t, test.properties).ListenerKeyPairs("INTERNAL")

			if test.refusal != "" {
				assert.ErrorContains(t, err, test.refusal)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, [][]byte{id.cert.Raw}, pairs[0].Certificate)
		})
	}
}
