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
	hasMagic := bytes.HasPrefix(data, jksMagic) || bytes.HasPrefix(data, jceksMagic)
	if len(data) > len(jksMagic)+sha1.Size && hasMagic {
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
