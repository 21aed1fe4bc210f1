package auth

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// verifier checks a server's certificate as the JDK's X509TrustManager does.
type verifier struct {
	roots        *x509.CertPool // nil for the operating system's
	skipHostname bool
}

func (v verifier) verify(state tls.ConnectionState, host string) error {
	leaf, intermediates := state.PeerCertificates[0], x509.NewCertPool()
	for _, cert := range state.PeerCertificates[1:] {
		intermediates.AddCert(cert)
	}
	chains, err := leaf.Verify(x509.VerifyOptions{Roots: v.roots, Intermediates: intermediates})
	if err != nil {
		return err
	}
	if len(chains[0]) > 1 && !allowsServerUse(leaf, state.CipherSuite) { // Java exempts a directly trusted certificate
		return errors.New("the certificate's key usage does not allow TLS server authentication")
	}
	if v.skipHostname {
		return nil
	}
	return verifyHostname(chains[0], host)
}

// allowsServerUse checks the extensions that sun.security.validator.EndEntityChecker enforces and crypto/x509 ignores.
func allowsServerUse(leaf *x509.Certificate, cipherSuite uint16) bool {
	const netscapeCertType, serverBit = "2.16.840.1.113730.1.1", 1
	for _, extension := range leaf.Extensions {
		if extension.Id.String() == netscapeCertType {
			var types asn1.BitString
			if _, err := asn1.Unmarshal(extension.Value, &types); err != nil || types.At(serverBit) == 0 {
				return false
			}
		}
	}
	usage := x509.KeyUsageDigitalSignature
	if strings.HasPrefix(tls.CipherSuiteName(cipherSuite), "TLS_RSA_") {
		usage = x509.KeyUsageKeyEncipherment
	}
	return leaf.KeyUsage == 0 || leaf.KeyUsage&usage != 0
}

// verifyHostname follows sun.security.util.HostnameChecker: an IP address must be a subject alternative name, and the
// common name counts only in a certificate without DNS names.
func verifyHostname(chain []*x509.Certificate, host string) error {
	leaf := chain[0]
	if _, err := netip.ParseAddr(host); err == nil {
		return leaf.VerifyHostname(host)
	}
	names := leaf.DNSNames
	// crypto/x509 does not apply name constraints to the common name, so the fallback would bypass them.
	constrained := slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
		return len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains) > 0
	})
	if constrained {
		return leaf.VerifyHostname(host)
	}
	if len(names) == 0 {
		names = []string{leaf.Subject.CommonName}
	}
	if !slices.ContainsFunc(names, func(name string) bool { return matchesHost(name, host) }) {
		return fmt.Errorf("the certificate is valid for %q, not %s", names, host)
	}
	return nil
}

// matchesHost allows one wildcard within the first of several labels, as in kafka-*.example.com.
func matchesHost(pattern, host string) bool {
	if strings.ContainsFunc(pattern, func(r rune) bool { return r > '~' }) {
		return false // some other letters have an ASCII lowercase form
	}
	patternLabel, patternDomain, _ := strings.Cut(strings.ToLower(pattern), ".")
	label, domain, _ := strings.Cut(strings.ToLower(strings.TrimSuffix(host, ".")), ".")
	prefix, suffix, wildcard := strings.Cut(patternLabel, "*")
	if !wildcard || domain == "" {
		return label == patternLabel && domain == patternDomain
	}
	rest, found := strings.CutPrefix(label, prefix)
	return found && domain == patternDomain && strings.HasSuffix(rest, suffix)
}
