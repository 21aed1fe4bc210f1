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
	errFormat   = errors.New("not a valid JKS or PKCS12 store; for a PEM file, set the store type to PEM")
)

// ConvertCommand converts the store FILE, which Java can read, to one that this package can read.
const ConvertCommand = "keytool -importkeystore -srckeystore FILE -destkeystore converted.jks -deststoretype JKS"

func unsupported(cause error) error {
	return fmt.Errorf("the store is damaged or not supported (%w); convert it with '%s'", cause, ConvertCommand)
}

// recoverMalformed turns a panic into an error. The libraries panic if a salt or an IV has the wrong length.
func recoverMalformed(err *error) {
	if recover() != nil {
		*err = errors.New("the encrypted data is malformed; restore the file from a backup, or create it again")
	}
}

// Store holds trusted certificates and private keys.
type Store struct {
	trusted [][]byte // DER
	keys    []keyEntry
	// trustErr is set if the store can only be used as a key store.
	trustErr error
}

type keyEntry struct {
	chain   [][]byte // DER, leaf first; never empty
	decrypt func(password string) (crypto.PrivateKey, error)
}

// Parse reads a JKS, JCEKS or PKCS12 store, whose type it detects by content. As in Java, a nil password skips the
// integrity check of a JKS or JCEKS store.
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
	if s.trustErr != nil {
		return nil, s.trustErr
	}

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
		return nil, errors.New("no trusted certificate; add one with 'keytool -importcert'")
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

		if !isKeyOf(key, leaf) {
			return nil, fmt.Errorf("the private key does not match the first certificate (%s)", leaf.Subject)
		}
		pairs = append(pairs, tls.Certificate{Certificate: entry.chain, PrivateKey: key, Leaf: leaf})
	}
	return pairs, nil
}

func isKeyOf(key crypto.PrivateKey, cert *x509.Certificate) bool {
	signer, canSign := key.(crypto.Signer)
	public, canCompare := cert.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	return canSign && canCompare && public.Equal(signer.Public())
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
