package keystore

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"
	"software.sslmate.com/src/go-pkcs12"
)

// oidJavaTrusted is the attribute with which keytool marks a trusted certificate.
const oidJavaTrusted = "2.16.840.1.113894.746875.1.1"

// parsePKCS12 reads a store with trusted certificates, at most one key, and a single password.
func parsePKCS12(data []byte, password *string) (_ *Store, err error) {
	defer recoverMalformed(&err)

	const asn1Sequence = 0x30
	if len(data) == 0 || data[0] != asn1Sequence {
		return nil, errFormat
	}

	trusted, trustErr := pkcs12.DecodeTrustStore(data, lo.FromPtr(password))
	switch {
	case trustErr == nil:
		return &Store{trusted: rawCertificates(trusted)}, nil
	case errors.Is(trustErr, pkcs12.ErrIncorrectPassword) && password == nil:
		return nil, errors.New("a PKCS12 store needs its password")
	case errors.Is(trustErr, pkcs12.ErrIncorrectPassword):
		return nil, errPassword
	}

	// Java ignores the password of an unprotected store, such as cacerts since JDK 18.
	if trusted, err := pkcs12.DecodeTrustStore(data, ""); err == nil {
		return &Store{trusted: rawCertificates(trusted)}, nil
	}

	store, err := parsePKCS12Key(data, lo.FromPtr(password))
	if err != nil {
		// The message suggests -srcstoretype JKS even for a PKCS12 file. keytool ignores -srckeypass if the type is PKCS12,
		// and its JKS reader can read PKCS12 files too.
		return nil, fmt.Errorf("%w. For a key with its own password, "+
			"add '-srcstoretype JKS -srcalias ALIAS -srckeypass PASSWORD'. "+
			"If 'keytool -list' shows no trusted certificate and no key, create a new store with "+
			"'keytool -importcert -keystore NEW -file CA.crt' instead", unsupported(err))
	}
	return store, nil
}

func parsePKCS12Key(data []byte, password string) (*Store, error) {
	key, first, others, err := pkcs12.DecodeChain(data, password)
	if err != nil {
		return nil, err
	}
	chain, rest := splitChain(key, append([]*x509.Certificate{first}, others...))
	if len(chain) == 0 {
		return nil, errors.New("no certificate matches the private key")
	}

	decrypt := func(keyPassword string) (crypto.PrivateKey, error) {
		if keyPassword != password {
			return nil, errPassword
		}
		return key, nil
	}
	store := &Store{keys: []keyEntry{{chain: rawCertificates(chain), decrypt: decrypt}}}

	// go-pkcs12 does not return the attribute that marks a certificate as trusted. However, the error from ToPEM mentions
	// the first attribute that ToPEM does not know, which reveals whether keytool has marked any certificate. In such a
	// store, every certificate outside the key's chain is trusted. An issuer that occurs only once is ambiguous, because
	// it could be part of the chain or a trusted entry.
	isUnambiguous := len(chain) == 1 || slices.ContainsFunc(rest, chain[len(chain)-1].Equal)
	_, err = pkcs12.ToPEM(data, password) //nolint:staticcheck // deprecated for its output, which is not used
	switch {
	case err == nil || len(others) == 0:
	case strings.Contains(err.Error(), oidJavaTrusted) && isUnambiguous:
		store.trusted = rawCertificates(rest)
	default:
		store.trustErr = unsupported(errors.New("its trusted certificates cannot be distinguished from its key's chain"))
	}
	return store, nil
}

// splitChain returns the chain of key, leaf first, and the remaining certificates. It modifies certs.
func splitChain(key crypto.PrivateKey, certs []*x509.Certificate) (chain, rest []*x509.Certificate) {
	next := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return isKeyOf(key, c) })
	for next >= 0 {
		cert := certs[next]
		chain = append(chain, cert)
		certs = slices.Delete(certs, next, next+1)
		isIssuer := func(c *x509.Certificate) bool { return strings.EqualFold(c.Subject.String(), cert.Issuer.String()) }
		if isIssuer(cert) && isSignedByOwnKey(cert) {
			break
		}
		next = slices.IndexFunc(certs, isIssuer)
	}
	return chain, certs
}

// isSignedByOwnKey distinguishes a root certificate from one that merely has the same name as its issuer.
func isSignedByOwnKey(c *x509.Certificate) bool {
	return c.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

func rawCertificates(certs []*x509.Certificate) [][]byte {
	return lo.Map(certs, func(c *x509.Certificate, _ int) []byte { return c.Raw })
}
