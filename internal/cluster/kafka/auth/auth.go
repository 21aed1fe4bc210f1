// Package auth translates a client.properties of Kafka's Java client into franz-go options. The Java client is the
// specification; docs/operate/connecting.md lists the differences. Errors and warnings never contain secrets.
package auth

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/textutil"
)

// Options returns the TLS and SASL options for security.protocol, and loads the stores and keytabs that it needs.
// Unused and unknown keys are ignored, but a custom Java class that affects security is an error. It calls warn for
// likely mistakes and weakened security, possibly later and from another goroutine.
//
// New connections use the current content of client.properties and of the files that it refers to.
func (p Properties) Options(warn func(string)) ([]kgo.Opt, error) {
	p.warnOfMistakes(warn)
	if err := p.checkClasses(); err != nil {
		return nil, err
	}

	protocol := p.protocol()
	known := slices.Contains([]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, protocol)
	if !known || p.isBlank("security.protocol") {
		return nil, p.errorf("security.protocol", "expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")
	}

	var opts []kgo.Opt
	if strings.HasSuffix(protocol, "SSL") {
		client, err := renewing(p, warn, func(p Properties) (*tlsClient, error) { return newTLSClient(p, warn) })
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			return client().dial(ctx, network, address)
		}))
	}

	if strings.HasPrefix(protocol, "SASL") {
		mechanism, err := newRenewingMechanism(p, warn)
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.SASL(mechanism))
	}
	return opts, nil
}

func (p Properties) protocol() string {
	return cmp.Or(strings.ToUpper(p.Get("security.protocol")), "PLAINTEXT")
}

const securityPackage = "org.apache.kafka.common.security."

// builtinClasses lists the classes of securityPackage whose behavior this package implements, by extension point.
var builtinClasses = map[string][]string{
	"security.providers":       nil,
	"ssl.engine.factory.class": {"ssl.DefaultSslEngineFactory"},
	"sasl.login.class": {
		"authenticator.DefaultLogin", "kerberos.KerberosLogin", "oauthbearer.internals.OAuthBearerRefreshingLogin",
	},
	"sasl.client.callback.handler.class": {
		"authenticator.SaslClientCallbackHandler", "kerberos.KerberosClientCallbackHandler",
		"oauthbearer.internals.OAuthBearerSaslClientCallbackHandler",
	},
	loginHandlerKey: {
		"oauthbearer.OAuthBearerLoginCallbackHandler", "oauthbearer.secured.OAuthBearerLoginCallbackHandler",
		"oauthbearer.internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler",
		"authenticator.AbstractLogin$DefaultLoginCallbackHandler",
	},
	retrieverKey: {
		"oauthbearer.DefaultJwtRetriever", "oauthbearer.ClientCredentialsJwtRetriever", "oauthbearer.FileJwtRetriever",
		"oauthbearer.JwtBearerJwtRetriever",
	},
	"sasl.oauthbearer.jwt.validator.class": {"oauthbearer.DefaultJwtValidator", "oauthbearer.ClientJwtValidator"},
}

const noCustomClasses = "observerctl does not run in a JVM and cannot load custom Java classes; " +
	"see docs/operate/connecting.md for alternatives"

func (p Properties) checkClasses() error {
	for _, key := range slices.Sorted(maps.Keys(builtinClasses)) {
		class, inPackage := strings.CutPrefix(p.Get(key), securityPackage)
		builtin := inPackage && slices.Contains(builtinClasses[key], class)
		if p.Get(key) != "" && !builtin {
			return p.errorf(key, noCustomClasses)
		}
	}
	return nil
}

// commonKeys are the keys whose misspellings cause a warning.
var commonKeys = []string{
	"bootstrap.servers", "config.providers", "security.protocol", "sasl.mechanism", "sasl.jaas.config",
	"sasl.kerberos.service.name", loginHandlerKey, endpointKey, identificationKey, "ssl.cipher.suites",
	"ssl.enabled.protocols", "ssl.key.password", "ssl.keystore.certificate.chain", "ssl.keystore.key",
	"ssl.keystore.location", "ssl.keystore.password", "ssl.keystore.type", "ssl.truststore.certificates",
	"ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.type",
}

// warnOfMistakes warns of misspelled keys and unresolved references. It does not list all unknown keys,
// because after a missing line continuation, part of a secret is parsed as a key.
func (p Properties) warnOfMistakes(warn func(string)) {
	for _, key := range slices.Sorted(maps.Keys(p.values)) {
		near, found := textutil.Nearest(key, commonKeys)
		switch {
		case found && !p.has(near):
			warn(fmt.Sprintf("ignoring unknown key %s; did you mean %s?", key, near))
		case key == near && variable.MatchString(p.values[key]):
			warn(key + " has an unresolved ${...} reference; check config.providers and the file or variable it refers to")
		}
	}
}
