package auth

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"
)

// verifier checks a server's certificate as the JDK's X509TrustManager does.
type verifier struct {
	roots        *x509.CertPool // nil selects the operating system's roots
	skipHostname bool
}

func (v verifier) verify(state tls.ConnectionState, host string) error {
	leaf := state.PeerCertificates[0]
	intermediates := x509.NewCertPool()
	for _, cert := range state.PeerCertificates[1:] {
		intermediates.AddCert(cert)
	}

	chains, err := leaf.Verify(x509.VerifyOptions{Roots: v.roots, Intermediates: intermediates})
	if err != nil {
		return err
	}

	// One acceptable chain is enough. Otherwise, report the error of the last chain.
	for _, chain := range chains {
		if err = v.verifyChain(chain, state.CipherSuite, host); err == nil {
			return nil
		}
	}
	return err
}

func (v verifier) verifyChain(chain []*x509.Certificate, cipherSuite uint16, host string) error {
	if err := verifyExtensions(chain, cipherSuite); err != nil {
		return err
	}
	if v.skipHostname {
		return nil
	}
	return v.verifyHostname(chain, host)
}

const (
	oidKeyUsage         = "2.5.29.15"
	oidNameConstraints  = "2.5.29.30"
	oidCRLDistribution  = "2.5.29.31"
	oidExtKeyUsage      = "2.5.29.37"
	oidNetscapeCertType = "2.16.840.1.113730.1.1"
)

// verifyExtensions checks what the JDK enforces and crypto/x509 ignores. As in Java, the trust anchor is exempt.
func verifyExtensions(chain []*x509.Certificate, cipherSuite uint16) error {
	for i, cert := range chain[:len(chain)-1] {
		for _, extension := range cert.Extensions {
			switch oid := extension.Id.String(); {
			case i == 0 && !allowsServerUse(cert, extension, cipherSuite):
				return errors.New("the certificate's key usage does not allow TLS server authentication")
			case i > 0 && oid == oidKeyUsage && cert.KeyUsage&x509.KeyUsageCertSign == 0:
				return fmt.Errorf("the key usage of %q does not allow signing certificates", cert.Subject)
			case i > 0 && oid == oidNameConstraints && constrainsSubjects(extension):
				return fmt.Errorf("%q has directory name constraints, which are not supported; "+
					"add it to the trust store to trust it without them", cert.Subject)
			case oid == oidCRLDistribution && extension.Critical:
				return fmt.Errorf("%q requires revocation checks, which are not supported", cert.Subject)
			}
		}
	}
	return nil
}

// allowsServerUse follows sun.security.validator.EndEntityChecker, for which an empty extension allows nothing.
func allowsServerUse(leaf *x509.Certificate, extension pkix.Extension, cipherSuite uint16) bool {
	switch extension.Id.String() {
	case oidNetscapeCertType:
		const serverBit = 1
		var types asn1.BitString
		_, err := asn1.Unmarshal(extension.Value, &types)
		return err == nil && types.At(serverBit) != 0
	case oidExtKeyUsage:
		return len(leaf.ExtKeyUsage) > 0 // crypto/x509 has checked the values
	case oidKeyUsage:
		if strings.HasPrefix(tls.CipherSuiteName(cipherSuite), "TLS_RSA_") {
			return leaf.KeyUsage&x509.KeyUsageKeyEncipherment != 0
		}
		return leaf.KeyUsage&x509.KeyUsageDigitalSignature != 0
	}
	return true
}

// constrainsSubjects reports whether name constraints (RFC 5280, section 4.2.1.10) include a directory name.
// crypto/x509 ignores those unless the extension is critical.
func constrainsSubjects(extension pkix.Extension) bool {
	const directoryName = 4
	type subtree struct{ Base asn1.RawValue }
	var constraints struct {
		Permitted []subtree `asn1:"optional,tag:0"`
		Excluded  []subtree `asn1:"optional,tag:1"`
	}

	if _, err := asn1.Unmarshal(extension.Value, &constraints); err != nil {
		return true // malformed constraints might include a directory name
	}

	all := slices.Concat(constraints.Permitted, constraints.Excluded)
	return slices.ContainsFunc(all, func(s subtree) bool { return s.Base.Tag == directoryName })
}

// verifyHostname follows sun.security.util.HostnameChecker: an IP address must be a subject alternative name, and the
// common name counts only in a certificate without DNS names.
func (v verifier) verifyHostname(chain []*x509.Certificate, host string) error {
	leaf := chain[0]
	if _, err := netip.ParseAddr(host); err == nil {
		return leaf.VerifyHostname(host)
	}
	if !dnsName.MatchString(host) {
		return fmt.Errorf("%q is not a valid host name for TLS; use one of only letters, digits, hyphens and dots", host)
	}
	if v.hasPublicWildcard(chain) {
		return errors.New("the certificate has a wildcard for a public suffix, such as *.com; reissue it")
	}

	names := leaf.DNSNames
	// If the chain has name constraints, do not fall back to the common name. crypto/x509 does not check the common name
	// against the constraints, so the fallback would bypass them.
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

// dnsName matches the host names of RFC 1123, which javax.net.ssl.SNIHostName requires.
var dnsName = regexp.MustCompile(`^([[:alnum:]]([[:alnum:]-]*[[:alnum:]])?(\.|$))+$`)

// hasPublicWildcard reports whether a public CA has issued a wildcard for an ICANN suffix. Private CAs may do so.
func (v verifier) hasPublicWildcard(chain []*x509.Certificate) bool {
	names := append([]string{chain[0].Subject.CommonName}, chain[0].DNSNames...)
	if !slices.ContainsFunc(names, coversPublicSuffix) {
		return false
	}
	_, err := chain[len(chain)-1].Verify(x509.VerifyOptions{}) // against the operating system's roots
	return v.roots == nil || err == nil
}

func coversPublicSuffix(name string) bool {
	label, domain, _ := strings.Cut(strings.ToLower(name), ".")
	suffix, icann := publicsuffix.PublicSuffix(domain)
	return strings.Contains(label, "*") && icann && suffix == domain
}

// matchesHost allows one wildcard within the first of several labels, as in kafka-*.example.com.
func matchesHost(pattern, host string) bool {
	if strings.ContainsFunc(pattern, func(r rune) bool { return r > '~' }) {
		return false // ToLower maps some non-ASCII letters to ASCII, which could cause a false match
	}

	patternLabel, patternDomain, _ := strings.Cut(strings.ToLower(pattern), ".")
	label, domain, _ := strings.Cut(strings.ToLower(strings.TrimSuffix(host, ".")), ".")
	prefix, suffix, wildcard := strings.Cut(patternLabel, "*")
	if !wildcard || domain == "" {
		return label != "" && label == patternLabel && domain == patternDomain
	}

	rest, found := strings.CutPrefix(label, prefix)
	return found && domain == patternDomain && strings.HasSuffix(rest, suffix)
}
