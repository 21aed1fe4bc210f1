// Package keystore reads JKS, PKCS12 and PEM stores with the semantics of java.security.KeyStore and of Kafka's
// DefaultSslEngineFactory. Errors contain neither passwords nor key material.
package keystore

import (
	"bytes"
	"crypto"
	"crypto/sha1"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"golang.org/x/text/encoding/charmap"
)

var (
	jksMagic   = []byte{0xFE, 0xED, 0xFE, 0xED}
	jceksMagic = []byte{0xCE, 0xCE, 0xCE, 0xCE}

	errPassword = errors.New("decryption or integrity check failed; is the password right?")
	errFormat   = errors.New("not a valid JKS or DER-encoded PKCS12 store; " +
		"set the store type for PEM, and convert other formats with 'keytool -importkeystore'")
)

// Store holds trusted certificates and private keys. Keys stay encrypted until [Store.KeyPairs] is called.
type Store struct {
	trusted [][]byte // DER
	keys    []keyEntry
}

type keyEntry struct {
	chain   [][]byte // DER, leaf first; never empty
	decrypt func(password string) (crypto.PrivateKey, error)
}

// Parse reads a JKS, JCEKS or PKCS12 store, whose type it detects by content. As in Java, a nil password skips the
// integrity check and any encrypted certificates.
func Parse(data []byte, password *string) (*Store, error) {
	if len(data) > len(jksMagic)+sha1.Size && (bytes.HasPrefix(data, jksMagic) || bytes.HasPrefix(data, jceksMagic)) {
		return parseJKS(data, password)
	}
	return parsePKCS12(data, password)
}

// TrustAnchors returns the trusted certificates and, as in Java, the leaf certificate of each key, but not its issuers.
// It omits certificates that crypto/x509 rejects, which old copies of cacerts contain, and fails if none remains.
func (s *Store) TrustAnchors() (*x509.CertPool, error) {
	anchors := slices.Clone(s.trusted)
	for _, key := range s.keys {
		anchors = append(anchors, key.chain[0])
	}
	pool := x509.NewCertPool()
	for _, der := range anchors {
		if cert, err := x509.ParseCertificate(der); err == nil {
			pool.AddCert(cert)
		}
	}
	if pool.Equal(x509.NewCertPool()) {
		return nil, errors.New("no trusted certificate; " +
			"a PKCS12 store needs its password, and certificates that were added with 'keytool -importcert'")
	}
	return pool, nil
}

// KeyPairs returns every private key with its chain. It fails if any key cannot be decrypted with password.
func (s *Store) KeyPairs(password string) ([]tls.Certificate, error) {
	var pairs []tls.Certificate
	for _, entry := range s.keys {
		key, err := entry.decrypt(password)
		if err != nil {
			return nil, err
		}
		leaf, err := x509.ParseCertificate(entry.chain[0])
		if err != nil {
			return nil, err
		}
		signer, canSign := key.(crypto.Signer)
		public, canCompare := leaf.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		if !canSign || !canCompare || !public.Equal(signer.Public()) {
			return nil, fmt.Errorf("the private key does not match the first certificate (%s)", leaf.Subject)
		}
		pairs = append(pairs, tls.Certificate{Certificate: entry.chain, PrivateKey: key, Leaf: leaf})
	}
	return pairs, nil
}

func parseJKS(data []byte, password *string) (*Store, error) {
	body, digest := data[:len(data)-sha1.Size], data[len(data)-sha1.Size:]
	if password != nil && !bytes.Equal(digest, jksDigest(body, *password)) {
		return nil, errPassword
	}
	// The library cannot skip the integrity check, so it reads a copy that is sealed with the empty password.
	body = slices.Concat(jksMagic, body[len(jksMagic):])
	file := jks.New(jks.WithOrderedAliases(), jks.WithCaseExactAliases())
	if file.Load(bytes.NewReader(slices.Concat(body, jksDigest(body, ""))), nil) != nil {
		return nil, errFormat
	}
	store := &Store{}
	for _, alias := range file.Aliases() {
		if entry, err := file.GetTrustedCertificateEntry(alias); err == nil {
			store.trusted = append(store.trusted, entry.Certificate.Content)
			continue
		}
		chain, err := file.GetPrivateKeyEntryCertificateChain(alias)
		if err != nil || len(chain) == 0 {
			return nil, errFormat
		}
		key := keyEntry{decrypt: func(password string) (crypto.PrivateKey, error) {
			if bytes.HasPrefix(data, jceksMagic) {
				return nil, errors.New("JCEKS keys are not supported; convert the store with 'keytool -importkeystore'")
			}
			latin1, err := charmap.ISO8859_1.NewEncoder().Bytes([]byte(password))
			if err != nil {
				return nil, errors.New("JKS key passwords must be in ISO 8859-1; change it with 'keytool -keypasswd'")
			}
			entry, err := file.GetPrivateKeyEntry(alias, latin1)
			if err != nil {
				return nil, errPassword
			}
			return parseKey(entry.PrivateKey)
		}}
		for _, cert := range chain {
			key.chain = append(key.chain, cert.Content)
		}
		store.keys = append(store.keys, key)
	}
	return store, nil
}

func jksDigest(body []byte, password string) []byte {
	sum := sha1.Sum(slices.Concat(utf16BE(password), []byte("Mighty Aphrodite"), body))
	return sum[:]
}

func parseKey(der []byte) (crypto.PrivateKey, error) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	return nil, errors.New("expected an RSA, ECDSA or Ed25519 private key")
}
