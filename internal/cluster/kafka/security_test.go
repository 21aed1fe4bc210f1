package kafka_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"software.sslmate.com/src/go-pkcs12"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework/tier"
)

// tryConnect connects with the given client.properties, and returns the warnings and the error.
func tryConnect(t *testing.T, address, properties string) (warnings string, err error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "client.properties")
	require.NoError(t, os.WriteFile(path, []byte(properties), 0o600))
	var log []string
	client, err := kafka.Connect(kafka.Settings{Bootstrap: []string{address}, CommandConfig: path}, func(text string) {
		log = append(log, text)
	})
	if err == nil {
		defer client.Close()
		_, err = client.Snapshot(t.Context())
	}
	return strings.Join(log, "\n"), err
}

func jaas(module, options string) string {
	return "sasl.jaas.config=org.apache.kafka.common.security." + module + " required \\\n  " + options + ";\n"
}

func TestSASLMechanisms(t *testing.T) {
	c := kfake.MustCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("PLAIN", "ann", `p"; '\w`),
		kfake.Superuser("SCRAM-SHA-256", "bob", "secret"),
		kfake.Superuser("SCRAM-SHA-512", "cat", "secret"))
	defer c.Close()
	address := c.ListenAddrs()[0]
	const sasl = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism="
	tests := []struct {
		name       string
		properties string
		refused    bool
	}{
		{
			name:       "PLAIN",
			properties: sasl + "PLAIN\n" + jaas("plain.PlainLoginModule", `username="ann" password="p\\"; '\\\\w"`),
		},
		{
			name:       "SCRAM-SHA-256",
			properties: sasl + "SCRAM-SHA-256\n" + jaas("scram.ScramLoginModule", "username=bob password='secret'"),
		},
		{
			name:       "SCRAM-SHA-512",
			properties: sasl + "SCRAM-SHA-512\n" + jaas("scram.ScramLoginModule", `username="cat" password="secret"`),
		},
		{
			name:       "wrong password",
			properties: sasl + "PLAIN\n" + jaas("plain.PlainLoginModule", `username="ann" password="wrong"`),
			refused:    true,
		},
		{name: "no login", refused: true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if tt.refused {
				tier.Full(t) // waits for the retries
			}
			_, err := tryConnect(t, address, tt.properties)
			assert.Equal(t, tt.refused, err != nil, "error: %v", err)
		})
	}
}

// keys are a self-signed certificate and its key in every form that upstream's tools take.
type keys struct {
	dir   string
	chain []byte
	tls   tls.Certificate
}

// makeKeys generates the stores with keytool, using its default types and algorithms.
func makeKeys(t *testing.T) keys {
	t.Helper()
	k := keys{dir: t.TempDir()}
	keytool := func(args ...string) {
		cmd := exec.CommandContext(t.Context(), "keytool", args...)
		cmd.Dir = k.dir
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	keytool("-genkeypair", "-alias", "k", "-keyalg", "EC", "-storetype", "PKCS12", "-keystore", "id.p12", "-storepass",
		"secret", "-dname", "CN=test", "-ext", "SAN=IP:127.0.0.1", "-validity", "30")
	keytool("-importkeystore", "-srckeystore", "id.p12", "-srcstorepass", "secret", "-destkeystore", "id.jks",
		"-deststoretype", "JKS", "-deststorepass", "store1", "-srcalias", "k", "-destkeypass", "other1")
	keytool("-exportcert", "-rfc", "-alias", "k", "-keystore", "id.p12", "-storepass", "secret", "-file", "cert.pem")
	keytool("-importcert", "-noprompt", "-alias", "c", "-file", "cert.pem", "-keystore", "trust.p12", "-storetype",
		"PKCS12", "-storepass", "secret")
	keytool("-importcert", "-noprompt", "-alias", "c", "-file", "cert.pem", "-keystore", "trust.jks", "-storetype",
		"JKS", "-storepass", "secret")
	store, err := os.ReadFile(filepath.Join(k.dir, "id.p12"))
	require.NoError(t, err)
	key, cert, err := pkcs12.Decode(store, "secret")
	require.NoError(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	k.chain = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})
	both := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), k.chain...)
	require.NoError(t, os.WriteFile(filepath.Join(k.dir, "id.pem"), both, 0o600))
	locked := pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: der})
	require.NoError(t, os.WriteFile(filepath.Join(k.dir, "locked.pem"), append(locked, k.chain...), 0o600))
	k.tls = tls.Certificate{Certificate: [][]byte{cert.Raw}, PrivateKey: key}
	return k
}

func (k keys) file(name string) string { return filepath.Join(k.dir, name) }

func TestKeyAndTrustStores(t *testing.T) {
	tier.CI(t)
	k := makeKeys(t)
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(k.chain))
	c := kfake.MustCluster(kfake.NumBrokers(1), kfake.TLS(&tls.Config{
		Certificates: []tls.Certificate{k.tls},
		ClientCAs:    roots,
		ClientAuth:   tls.RequireAndVerifyClientCert,
	}))
	defer c.Close()
	address := c.ListenAddrs()[0]
	const ssl = "security.protocol=SSL\n"
	trust := map[string]string{
		"PEM": "ssl.truststore.type=PEM\nssl.truststore.location=" + k.file("cert.pem") + "\n",
		"inline PEM": "ssl.truststore.type=PEM\nssl.truststore.certificates=" + strings.ReplaceAll(string(k.chain),
			"\n", `\n`) + "\n",
		"PKCS12": "ssl.truststore.type=PKCS12\nssl.truststore.location=" + k.file("trust.p12") +
			"\nssl.truststore.password=secret\n",
		"JKS": "ssl.truststore.type=JKS\nssl.truststore.location=" + k.file("trust.jks") +
			"\nssl.truststore.password=secret\n",
		"PKCS12 with no type": "ssl.truststore.location=" + k.file("trust.p12") + "\nssl.truststore.password=secret\n",
	}
	identity := map[string]string{
		"PEM":    "ssl.keystore.type=PEM\nssl.keystore.location=" + k.file("id.pem") + "\n",
		"PKCS12": "ssl.keystore.type=PKCS12\nssl.keystore.location=" + k.file("id.p12") + "\nssl.keystore.password=secret\n",
		"JKS": "ssl.keystore.type=JKS\nssl.keystore.location=" + k.file("id.jks") +
			"\nssl.keystore.password=store1\nssl.key.password=other1\n",
	}
	for name, trustStore := range trust {
		_, err := tryConnect(t, address, ssl+trustStore+identity["PEM"])
		assert.NoError(t, err, "trust store %s", name)
	}
	for name, keyStore := range identity {
		_, err := tryConnect(t, address, ssl+trust["PEM"]+keyStore)
		assert.NoError(t, err, "key store %s", name)
	}

	_, err := tryConnect(t, address, ssl+trust["PEM"])
	assert.Error(t, err, "the broker wants a client's certificate")
	_, err = tryConnect(t, address, ssl+identity["PEM"])
	assert.Error(t, err, "the broker's certificate is not trusted")
	for _, wrong := range []string{"trust.p12", "trust.jks"} {
		_, err = tryConnect(t, address, ssl+"ssl.truststore.location="+k.file(wrong)+"\nssl.truststore.password=wrong\n")
		assert.ErrorContains(t, err, "is the password right?")
	}
	_, err = tryConnect(t, address, ssl+trust["PEM"]+"ssl.keystore.type=PEM\nssl.keystore.location="+k.file("locked.pem"))
	assert.ErrorContains(t, err, "encrypted")

	// The certificate is for 127.0.0.1, not for localhost.
	_, port, err := net.SplitHostPort(address)
	require.NoError(t, err)
	_, err = tryConnect(t, "localhost:"+port, ssl+trust["PEM"]+identity["PEM"])
	assert.ErrorContains(t, err, "localhost")
	warnings, err := tryConnect(t, "localhost:"+port,
		ssl+trust["PEM"]+identity["PEM"]+"ssl.endpoint.identification.algorithm=\n")
	assert.NoError(t, err)
	assert.Contains(t, warnings, "their host names are not")
	_, err = tryConnect(t, "localhost:"+port, ssl+identity["PEM"]+"ssl.endpoint.identification.algorithm=\n")
	assert.Error(t, err, "the chain must be verified even without host name verification")
}
