// This file creates the certificates, key stores and OAuth tokens for the login tests. It also checks that observerctl
// can read the key stores that Java and OpenSSL write.

package login

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka/auth/keystore"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// secret is part of every password.
const secret = "hunter2"

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(data)
}

// issueCertificates writes NAME.crt (the chain), NAME.key, NAME.der and NAME.pem (key and chain) to the working
// directory. It returns the names of the server certificates, each of which gets a listener.
func issueCertificates(t *testing.T) (servers []string) {
	type cert = x509.Certificate
	certs := map[string]*cert{}
	keys := map[string]*rsa.PrivateKey{}
	chains := map[string]string{}
	issue := func(name, issuer string, c *cert) {
		key, err := rsa.GenerateKey(rand.Reader, 2048)
		require.NoError(t, err)
		c.Subject.CommonName = cmp.Or(c.Subject.CommonName, name)
		c.BasicConstraintsValid = true
		c.NotBefore = time.Now().AddDate(0, 0, -2)
		c.NotAfter = cmp.Or(c.NotAfter, time.Now().AddDate(0, 0, 2))
		certs[name] = c
		keys[name] = key
		der, err := x509.CreateCertificate(rand.Reader, c, certs[issuer], key.Public(), keys[issuer])
		require.NoError(t, err)
		chains[name] = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})) + chains[issuer]
		der, err = x509.MarshalPKCS8PrivateKey(key)
		require.NoError(t, err)
		text := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
		writeFile(t, name+".der", string(der))
		writeFile(t, name+".key", text)
		writeFile(t, name+".crt", chains[name])
		writeFile(t, name+".pem", text+chains[name])
	}
	server := func(name, issuer string, c *cert) {
		issue(name, issuer, c)
		servers = append(servers, name)
	}
	commonNames := func(names ...string) (subject pkix.Name) {
		for _, name := range names {
			subject.ExtraNames = append(subject.ExtraNames, pkix.AttributeTypeAndValue{Type: []int{2, 5, 4, 3}, Value: name})
		}
		return subject
	}
	localhost := []string{"localhost"}
	loopback := []net.IP{net.IPv4(127, 0, 0, 1)}
	// The first two arguments are the names of the new certificate and of its issuer.
	issue("ca", "ca", &cert{IsCA: true})
	issue("other", "other", &cert{IsCA: true})
	issue("intermediate", "ca", &cert{IsCA: true})
	issue("limited", "ca", &cert{IsCA: true, PermittedDNSDomains: []string{"example.com"}})
	issue("user", "intermediate", &cert{})
	server("tls", "intermediate", &cert{DNSNames: localhost, IPAddresses: loopback})
	server("cn", "ca", &cert{Subject: commonNames("LocalHost")})
	server("cn_first", "ca", &cert{Subject: commonNames("localhost", "b")})
	server("cn_last", "ca", &cert{Subject: commonNames("a", "localhost")})
	server("cn_is_ip", "ca", &cert{Subject: commonNames("127.0.0.1")})
	server("cn_and_ip", "ca", &cert{Subject: commonNames("localhost"), IPAddresses: loopback})
	server("cn_and_dns", "ca", &cert{Subject: commonNames("localhost"), DNSNames: []string{"elsewhere"}})
	server("constrained", "limited", &cert{Subject: commonNames("localhost")})
	server("wildcard", "ca", &cert{DNSNames: []string{"*", "local*", "*.localhost"}})
	server("expired", "ca", &cert{DNSNames: localhost, NotAfter: time.Now().AddDate(0, 0, -1)})
	server("forged", "user", &cert{DNSNames: localhost})
	server("client_only", "ca", &cert{DNSNames: localhost, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	server("key_usage", "ca", &cert{DNSNames: localhost, KeyUsage: x509.KeyUsageKeyEncipherment})
	netscapeClient := pkix.Extension{Id: []int{2, 16, 840, 1, 113730, 1, 1}, Value: []byte{3, 2, 7, 0x80}}
	server("netscape", "ca", &cert{DNSNames: localhost, ExtraExtensions: []pkix.Extension{netscapeClient}})
	extension := func(id int, critical bool, der string) []pkix.Extension {
		return []pkix.Extension{{Id: []int{2, 5, 29, id}, Critical: critical, Value: []byte(der)}}
	}
	noUsage := extension(15, false, "\x03\x02\x07\x00")
	noPurpose := extension(37, false, "\x30\x00")
	criticalCRL := extension(31, true, "\x30\x10\x30\x0e\xa0\x0c\xa0\x0a\x86\x08http://a")
	onlyOrganizationX := extension(30, false,
		"\x30\x14\xa0\x12\x30\x10\xa4\x0e\x30\x0c\x31\x0a\x30\x08\x06\x03\x55\x04\x0a\x13\x01X")
	issue("unusable", "ca", &cert{IsCA: true, ExtraExtensions: noUsage})
	issue("department", "ca", &cert{IsCA: true, ExtraExtensions: onlyOrganizationX})
	issue("local", "ca", &cert{IsCA: true, PermittedDNSDomains: localhost})
	server("no_usage", "ca", &cert{DNSNames: localhost, ExtraExtensions: noUsage})
	server("no_purpose", "ca", &cert{DNSNames: localhost, ExtraExtensions: noPurpose})
	server("critical_crl", "ca", &cert{DNSNames: localhost, ExtraExtensions: criticalCRL})
	server("issuer_usage", "unusable", &cert{DNSNames: localhost})
	server("foreign_subject", "department", &cert{DNSNames: localhost})
	server("permitted", "local", &cert{DNSNames: localhost})
	return servers
}

// writeStores uses Java and OpenSSL to package the certificates in key stores.
func writeStores(t *testing.T, java oracle) {
	// Each entry is "FILE TYPE PASSWORD ENTRY...". An ENTRY is either the name of a trusted certificate, or NAME:PASSWORD
	// for a private key.
	for _, store := range []string{
		"trust.jks JKS hunter2 other ca", "trust.p12 PKCS12 hunter2 other ca", "trust.jceks JCEKS hunter2 ca",
		"user.jks JKS hunter2 user:hunter2", "user.p12 PKCS12 hunter2 user:hunter2", "tls.p12 PKCS12 hunter2 tls:hunter2",
		"all.jks JKS hunter2é other:hunter2ü ca user:hunter2ü", "all.p12 PKCS12 hunter2 other:hunter2k ca user:hunter2k",
		"both.p12 PKCS12 hunter2 ca user:hunter2", "keys.p12 PKCS12 hunter2 other:hunter2 user:hunter2",
		"user.jceks JCEKS hunter2 user:hunter2",
	} {
		_, err := java.ask(t, strings.Fields("store "+store)...)
		require.NoError(t, err)
	}
	const pkcs8, pkcs12 = "pkcs8 -topk8 -in user.key -provider legacy -provider default ", "pkcs12 -export -in user.pem "
	for _, command := range []string{
		pkcs8 + "-out 3des.key -v1 PBE-SHA1-3DES", pkcs8 + "-out des.key -v1 PBE-MD5-DES",
		pkcs8 + "-out rc2.key -v1 PBE-SHA1-RC2-128", pkcs8 + "-out rc4.key -v1 PBE-SHA1-RC4-128",
		pkcs12 + "-out openssl.p12", pkcs12 + "-out legacy.p12 -legacy", pkcs12 + "-out nomac.p12 -nomac",
		pkcs12 + "-out sha512.p12 -macalg sha512 -keypbe aes-128-cbc -certpbe NONE", pkcs12 + "-out certs.p12 -nokeys",
		pkcs12 + "-out extra.p12 -certfile other.crt", pkcs8 + "-out aes.key",
	} {
		framework.Exec(t, "openssl", strings.Fields(command+" -passout pass:"+secret)...)
	}

	convertStore(t, "nomac.p12", secret)
	convertStore(t, "all.p12", secret+"k")
	for _, name := range []string{"des.key", "rc4.key"} {
		_, err := keystore.ParsePEMKey(readFile(t, name), secret)
		require.ErrorContains(t, err, keystore.ConvertKeyCommand)
		args := strings.Fields(strings.Replace(keystore.ConvertKeyCommand, "FILE", name, 1))
		framework.Exec(t, args[0], append(args[1:], "-passin", "pass:"+secret, "-passout", "pass:"+secret)...)
		require.NoError(t, os.Rename("converted.key", name+".converted"))
	}
}

func readKeyPairs(t *testing.T, name, password, keyPassword string) ([]tls.Certificate, error) {
	store, err := keystore.Parse([]byte(readFile(t, name)), &password)
	if err != nil {
		return nil, err
	}
	return store.KeyPairs(keyPassword)
}

// convertStore requires that a store is rejected, and runs the command from the error to create NAME.jks.
func convertStore(t *testing.T, name, keyPassword string) {
	_, err := readKeyPairs(t, name, secret, keyPassword)
	require.ErrorContains(t, err, keystore.ConvertCommand, name)

	args := strings.Fields(strings.Replace(keystore.ConvertCommand, "FILE", name, 1))
	if keyPassword != secret {
		require.ErrorContains(t, err, "-srcstoretype JKS -srcalias ALIAS -srckeypass PASSWORD")
		args = append(args, "-srcstoretype", "JKS", "-srcalias", "user", "-srckeypass", keyPassword)
	}
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Stdin = strings.NewReader(strings.Repeat(secret+"\n", 3)) // the new password twice, then the old one
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.NoError(t, os.Rename("converted.jks", name+".jks"))
}

// TestStoresOfJavaAndOpenSSL checks which keys and certificates are read from each store. It needs no broker.
func TestStoresOfJavaAndOpenSSL(t *testing.T) {
	tier.Shard(t, "integrations")
	tier.Program(t, "openssl")
	jars := framework.Stock(t, framework.Version).Stock
	t.Chdir(t.TempDir())
	issueCertificates(t)
	writeStores(t, startOracle(t, []string{"-XX:TieredStopAtLevel=1", "-cp", strings.Join(jars, ":")}))
	convertStore(t, "keys.p12", secret)
	convertStore(t, "user.jceks", secret)
	user, err := tls.LoadX509KeyPair("user.crt", "user.key")
	require.NoError(t, err)

	hasUserKey := func(name, password, keyPassword string) {
		pairs, err := readKeyPairs(t, name, password, keyPassword)
		require.NoError(t, err, name)
		require.NotEmpty(t, pairs, name)
		require.Equal(t, user.Certificate, pairs[len(pairs)-1].Certificate, name)
	}
	for _, name := range []string{
		"user.jks", "user.p12", "both.p12", "openssl.p12", "legacy.p12", "sha512.p12",
		"nomac.p12.jks", "keys.p12.jks", "user.jceks.jks",
	} {
		hasUserKey(name, secret, secret)
	}
	hasUserKey("all.jks", secret+"é", secret+"ü")
	hasUserKey("all.p12.jks", secret, secret+"k")

	for _, name := range []string{"aes.key", "3des.key", "rc2.key", "des.key.converted", "rc4.key.converted"} {
		key, err := keystore.ParsePEMKey(readFile(t, name), secret)
		require.NoError(t, err, name)
		require.True(t, user.PrivateKey.(*rsa.PrivateKey).Equal(key), name)
	}

	for name, trusted := range map[string][]string{
		"trust.jks":   {"ca", "other"},
		"trust.p12":   {"ca", "other"},
		"trust.jceks": {"ca"},
		"both.p12":    {"ca", "user"},
		"user.p12":    {"user"},
		"extra.p12":   {"user"},
	} {
		want := x509.NewCertPool()
		for _, subject := range trusted {
			leaf, _ := pem.Decode([]byte(readFile(t, subject+".crt")))
			want.AppendCertsFromPEM(pem.EncodeToMemory(leaf))
		}
		store, err := keystore.Parse([]byte(readFile(t, name)), new(secret))
		require.NoError(t, err, name)
		got, err := store.TrustAnchors()
		require.NoError(t, err, name)
		require.True(t, want.Equal(got), name)
	}
}

// startTokenEndpoints returns the HTTP and HTTPS URLs of an identity provider whose errors echo the credentials. It
// also writes a token to the file "token".
func startTokenEndpoints(t *testing.T) (plain, secure string) {
	claims := jwt.MapClaims{"sub": "ann", "iat": time.Now().Unix() - 60, "exp": time.Now().AddDate(0, 0, 1).Unix()}
	pair, err := tls.LoadX509KeyPair("cn.crt", "cn.key")
	require.NoError(t, err)
	signed := jwt.NewWithClaims(jwt.SigningMethodRS256, claims)
	signed.Header["kid"] = "key"
	token, err := signed.SignedString(pair.PrivateKey)
	require.NoError(t, err)
	writeFile(t, "token", token)
	public := pair.Leaf.PublicKey.(*rsa.PublicKey)
	writeFile(t, "jwks.json", fmt.Sprintf(`{"keys": [{"kid": "key", "kty": "RSA", "e": "AQAB", "n": %q}]}`,
		signed.EncodeSegment(public.N.Bytes())))
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, password, _ := r.BasicAuth()
		valid := r.PostFormValue("grant_type") == "client_credentials" &&
			(id == "ann" && password == secret+"+/" || id == "strict" && password == secret+"%2B%2F")
		if r.PostFormValue("grant_type") == "urn:ietf:params:oauth:grant-type:jwt-bearer" {
			_, err := jwt.Parse(r.PostFormValue("assertion"), func(*jwt.Token) (any, error) { return public, nil },
				jwt.WithSubject("ann"), jwt.WithExpirationRequired())
			valid = err == nil
		}
		if !valid || r.PostFormValue("scope") != "read write" {
			http.Error(w, fmt.Sprintf(`{"error": %[1]q, "error_description": %[1]q}`, password), http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{%q: %q}`, cmp.Or(r.URL.Path[1:], "access_token"), token)
	})
	httpServer := httptest.NewServer(handler)
	httpsServer := httptest.NewUnstartedServer(handler)
	httpsServer.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	httpsServer.Config.ErrorLog = log.New(io.Discard, "", 0)
	httpsServer.StartTLS()
	t.Cleanup(httpServer.Close)
	t.Cleanup(httpsServer.Close)
	return httpServer.URL, strings.Replace(httpsServer.URL, "127.0.0.1", "localhost", 1)
}
