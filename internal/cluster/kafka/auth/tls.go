package auth

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	identificationKey = "ssl.endpoint.identification.algorithm"
	dialTimeout       = 10 * time.Second
)

// jsseAlgorithms lists the JDK's own values of the keys that select an implementation.
var jsseAlgorithms = map[string][]string{
	"ssl.provider":               {"SunJSSE"},
	"ssl.protocol":               {"TLSv1.3", "TLSv1.2", "TLS", "SSL"},
	"ssl.keymanager.algorithm":   {"SunX509", "NewSunX509", "PKIX"},
	"ssl.trustmanager.algorithm": {"PKIX", "SunPKIX", "SunX509", "X509", "X.509"},
	identificationKey:            {"https", "ldap", "ldaps"},
}

// tlsClient opens TLS connections according to the ssl.* keys.
type tlsClient struct {
	config       *tls.Config
	verifier     verifier
	warnOfCipher func()
}

func newTLSClient(p Properties, warn func(string)) (*tlsClient, error) {
	for _, key := range slices.Sorted(maps.Keys(jsseAlgorithms)) {
		matches := func(name string) bool { return strings.EqualFold(name, p.Get(key)) }
		if p.Get(key) != "" && !slices.ContainsFunc(jsseAlgorithms[key], matches) {
			return nil, p.errorf(key, "expected %s; other Java implementations cannot be loaded",
				strings.Join(jsseAlgorithms[key], " or "))
		}
	}

	if systemProperties().isTrue("com.sun.net.ssl.checkRevocation") {
		return nil, errors.New("-Dcom.sun.net.ssl.checkRevocation=true: revocation checks are not supported; " +
			"remove it from the environment to connect without them")
	}

	config, err := protocolConfig(p)
	if err != nil {
		return nil, err
	}

	roots, err := loadTrustAnchors(p)
	if err != nil {
		return nil, err
	}
	if config.Certificates, err = loadKeyPairs(p); err != nil {
		return nil, err
	}
	if p.isBlank(identificationKey) {
		warn(identificationKey + " is empty: broker certificates are verified, but their host names are not")
	}

	return &tlsClient{
		config:   config,
		verifier: verifier{roots: roots, skipHostname: p.isBlank(identificationKey)},
		warnOfCipher: sync.OnceFunc(func() {
			warn("the server chose a TLS 1.3 cipher suite outside ssl.cipher.suites, which restricts only TLS 1.2")
		}),
	}, nil
}

// protocolConfig selects TLS versions and cipher suites. A version is enabled only if one of its suites is.
func protocolConfig(p Properties) (*tls.Config, error) {
	config := &tls.Config{}
	versions := []uint16{tls.VersionTLS12, tls.VersionTLS13}
	if names := p.List("ssl.cipher.suites"); names != nil {
		versions = nil
		for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
			disabledInJava := strings.Contains(suite.Name, "RC4") || strings.Contains(suite.Name, "3DES")
			if slices.Contains(names, suite.Name) && !disabledInJava {
				config.CipherSuites = append(config.CipherSuites, suite.ID)
				versions = append(versions, slices.Max(suite.SupportedVersions))
			}
		}

		if versions == nil {
			return nil, p.errorf("ssl.cipher.suites", "none is supported; add a TLS 1.3 suite or one with ECDHE and GCM")
		}
	} else if strings.EqualFold(p.Get("ssl.protocol"), "TLSv1.2") {
		versions = []uint16{tls.VersionTLS12}
	}

	if enabled := p.List("ssl.enabled.protocols"); enabled != nil {
		versions = slices.DeleteFunc(versions, func(version uint16) bool {
			return !slices.Contains(enabled, strings.Replace(tls.VersionName(version), " ", "v", 1))
		})
	}

	if len(versions) == 0 {
		return nil, p.errorf("ssl.enabled.protocols",
			"expected TLSv1.2 or TLSv1.3, consistent with ssl.protocol and ssl.cipher.suites")
	}

	config.MinVersion = slices.Min(versions)
	config.MaxVersion = slices.Max(versions)
	return config, nil
}

// configFor returns the configuration for connections to one host name or IP address.
func (c *tlsClient) configFor(host string) *tls.Config {
	config := c.config.Clone()
	config.ServerName = host
	// VerifyConnection replaces the standard verification. Java accepts a host name in the certificate's common name,
	// and crypto/tls does not.
	config.InsecureSkipVerify = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if err := c.verifier.verify(state, host); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
		if config.CipherSuites != nil && !slices.Contains(config.CipherSuites, state.CipherSuite) {
			c.warnOfCipher()
		}
		return nil
	}
	return config
}

func (c *tlsClient) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout}, Config: c.configFor(host)}
	return dialer.DialContext(ctx, network, address)
}
