package auth

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// ignoredPrefixes match keys that need no support: JVM login refresh, store types (detected by content), and TLS
// versions and ciphers (always TLS 1.2 or 1.3 with Go's defaults).
var ignoredPrefixes = []string{
	"ssl.protocol", "ssl.enabled.protocols", "ssl.cipher.suites", "ssl.truststore.type", "ssl.keystore.type",
	"sasl.login.refresh.", "sasl.login.connect.timeout.ms", "sasl.login.read.timeout.ms", "sasl.login.retry.",
	"sasl.kerberos.",
}

// securityPrefixes match keys that must not be ignored silently.
var securityPrefixes = []string{"ssl.", "sasl.", "security.", "config.providers"}

// properties is a parsed client.properties that tracks which keys were consumed.
type properties struct {
	values map[string]string
	taken  map[string]bool
}

func newProperties(values map[string]string) *properties {
	return &properties{values: values, taken: map[string]bool{}}
}

func (p *properties) take(key string) string {
	p.taken[key] = true
	return strings.TrimSpace(p.values[key])
}

func (p *properties) has(key string) bool { _, ok := p.values[key]; return ok }

// unconsumed returns the sorted security keys that were neither consumed nor known to be ignorable.
func (p *properties) unconsumed() []string {
	var out []string
	for key := range p.values {
		prefixed := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
		if !p.taken[key] && !slices.ContainsFunc(ignoredPrefixes, prefixed) &&
			slices.ContainsFunc(securityPrefixes, prefixed) {
			out = append(out, key)
		}
	}
	slices.Sort(out)
	return out
}

// securityOptions returns the TLS and SASL options for security.protocol.
func securityOptions(p *properties, warn func(string)) ([]kgo.Opt, error) {
	protocol := cmp.Or(strings.ToUpper(p.take("security.protocol")), "PLAINTEXT")
	var opts []kgo.Opt
	switch protocol {
	case "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL":
	default:
		return nil, fmt.Errorf("security.protocol=%s: expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", protocol)
	}
	config, err := tlsConfig(p, warn)
	if err != nil {
		return nil, err
	}
	if protocol == "SSL" || protocol == "SASL_SSL" {
		opts = append(opts, kgo.DialTLSConfig(config))
	}
	mechanism, err := saslMechanism(p, strings.HasPrefix(protocol, "SASL_"))
	if err != nil {
		return nil, err
	}
	if mechanism != nil {
		opts = append(opts, kgo.SASL(mechanism))
	}
	return opts, nil
}

func tlsConfig(p *properties, warn func(string)) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	var err error
	location, inline, password := p.take("ssl.truststore.location"), p.take("ssl.truststore.certificates"), p.take(
		"ssl.truststore.password")
	switch {
	case location != "" && inline != "":
		return nil, errors.New("ssl.truststore.location and ssl.truststore.certificates: expected one of them")
	case location != "":
		if config.RootCAs, err = loadTrustStore(location, password); err != nil {
			return nil, fmt.Errorf("ssl.truststore.location: %w", err)
		}
	case inline != "":
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(inline)) {
			return nil, errors.New("ssl.truststore.certificates: no certificate in PEM form")
		}
	}
	if err := addClientCertificate(p, config); err != nil {
		return nil, err
	}
	if p.has("ssl.endpoint.identification.algorithm") && p.take("ssl.endpoint.identification.algorithm") == "" {
		warn("ssl.endpoint.identification.algorithm is empty: a broker's certificate is checked, the name in it is not")
		skipHostnameVerification(config)
	} else if a := p.take("ssl.endpoint.identification.algorithm"); a != "" && !strings.EqualFold(a, "https") {
		return nil, fmt.Errorf("ssl.endpoint.identification.algorithm=%s: expected https or nothing", a)
	}
	return config, nil
}

// addClientCertificate configures mTLS from the ssl.keystore.* properties, if any.
func addClientCertificate(p *properties, config *tls.Config) error {
	var err error
	location, password, keyPassword := p.take("ssl.keystore.location"), p.take("ssl.keystore.password"), cmp.Or(
		p.take("ssl.key.password"), p.take("ssl.keystore.password"))
	key, chain := p.take("ssl.keystore.key"), p.take("ssl.keystore.certificate.chain")
	var cert tls.Certificate
	switch {
	case location != "" && (key != "" || chain != ""):
		return errors.New("ssl.keystore.location and ssl.keystore.key: expected one of them")
	case location != "":
		if cert, err = loadKeyStore(location, password, keyPassword); err != nil {
			return fmt.Errorf("ssl.keystore.location: %w", err)
		}
	case key != "" && chain != "":
		if cert, err = parsePEMKeyPair([]byte(chain), []byte(key)); err != nil {
			return fmt.Errorf("ssl.keystore.key: %w", err)
		}
	case key != "" || chain != "":
		return errors.New("ssl.keystore.key and ssl.keystore.certificate.chain: expected both of them")
	default:
		return nil
	}
	config.Certificates = []tls.Certificate{cert}
	return nil
}

// skipHostnameVerification disables hostname verification, but still verifies the certificate chain.
func skipHostnameVerification(config *tls.Config) {
	config.InsecureSkipVerify = true // the chain is verified below
	roots := config.RootCAs
	config.VerifyConnection = func(state tls.ConnectionState) error {
		intermediates := x509.NewCertPool()
		for _, c := range state.PeerCertificates[1:] {
			intermediates.AddCert(c)
		}
		_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates})
		return err
	}
}

const (
	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule"
	scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule"
)

func saslMechanism(p *properties, wanted bool) (sasl.Mechanism, error) {
	name, text, service := cmp.Or(strings.ToUpper(p.take("sasl.mechanism")),
		"GSSAPI"), p.take("sasl.jaas.config"), p.take("sasl.kerberos.service.name")
	if !wanted {
		return nil, nil
	}
	modules := map[string]string{
		"PLAIN": plainModule, "SCRAM-SHA-256": scramModule, "SCRAM-SHA-512": scramModule, "GSSAPI": kerberosModule,
	}
	if text == "" {
		var err error
		if text, err = jaasFile(); err != nil {
			return nil, err
		}
	}
	switch {
	case modules[name] == "":
		return nil, fmt.Errorf("sasl.mechanism=%s: expected PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or GSSAPI", name)
	case text == "":
		return nil, fmt.Errorf("sasl.jaas.config is missing: it has the login for sasl.mechanism=%s", name)
	}
	l, err := parseJAAS(text)
	if err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	if l.module != modules[name] {
		return nil, fmt.Errorf("sasl.jaas.config: expected module %s for %s, found %s", modules[name], name, l.module)
	}
	if name == "GSSAPI" {
		return kerberos(l, service)
	}
	known := []string{"username", "password"}
	if l.module == scramModule {
		known = append(known, "tokenauth")
	}
	for option := range l.options {
		if !slices.Contains(known, option) {
			return nil, fmt.Errorf("sasl.jaas.config: option %s is not supported", option)
		}
	}
	user, password := l.options["username"], l.options["password"]
	if user == "" || password == "" {
		return nil, errors.New("sasl.jaas.config: expected username and password")
	}
	token := strings.EqualFold(l.options["tokenauth"], "true")
	switch name {
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password, IsToken: token}.AsSha256Mechanism(), nil
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password, IsToken: token}.AsSha512Mechanism(), nil
	}
	return plain.Auth{User: user, Pass: password}.AsMechanism(), nil
}
