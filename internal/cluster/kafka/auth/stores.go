package auth

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"observer-patch/internal/cluster/kafka/auth/keystore"
)

// loadTrustAnchors reads the trust store. It returns nil if the operating system's roots should be used.
func loadTrustAnchors(p Properties) (*x509.CertPool, error) {
	source := "ssl.truststore"
	store, err := loadStore(p, source, "ssl.truststore.certificates", keystore.ParsePEMCertificates)
	if system := systemProperties(); err == nil && store == nil && system.has("javax.net.ssl.trustStore") {
		source = "javax.net.ssl.trustStore"
		store, err = readStore(system, source, readBinary, func(data []byte) (*keystore.Store, error) {
			return keystore.Parse(data, system.optional("javax.net.ssl.trustStorePassword"))
		})
	}

	if err != nil || store == nil {
		return nil, err
	}

	anchors, err := store.TrustAnchors()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	return anchors, nil
}

// loadKeyPairs reads the key store, if any. The handshake selects a pair whose issuer the server accepts.
func loadKeyPairs(p Properties) ([]tls.Certificate, error) {
	const chainKey = "ssl.keystore.certificate.chain"
	if p.has("ssl.keystore.key") != p.has(chainKey) {
		return nil, errors.New("ssl.keystore.key and " + chainKey + ": expected both of them")
	}

	store, err := loadStore(p, "ssl.keystore", "ssl.keystore.key", func(text string) (*keystore.Store, error) {
		return keystore.ParsePEMKeyPair(cmp.Or(p.Get(chainKey), text), text)
	})
	if err != nil || store == nil {
		return nil, err
	}
	if p.Get("ssl.keystore.type") != "PEM" && !p.has("ssl.keystore.password") {
		return nil, errors.New("ssl.keystore.password is missing: JKS and PKCS12 key stores require it")
	}

	password := p.Get("ssl.keystore.password")
	if p.has("ssl.key.password") {
		password = p.Get("ssl.key.password")
	}

	pairs, err := store.KeyPairs(password)
	if err != nil {
		return nil, fmt.Errorf("ssl.keystore, ssl.key.password: %w", err)
	}
	return pairs, nil
}

// loadStore reads the store that the keys under prefix describe, or returns nil if they describe none. It rejects the
// combinations that DefaultSslEngineFactory rejects.
func loadStore(
	p Properties, prefix, inline string, parsePEM func(string) (*keystore.Store, error),
) (*keystore.Store, error) {
	kind := prefix + ".type"
	location := prefix + ".location"
	password := prefix + ".password"
	isPEM := p.Get(kind) == "PEM"
	switch {
	case p.has(inline) && p.has(location):
		return nil, fmt.Errorf("%s and %s: expected one of them", location, inline)
	case p.has(inline) && !isPEM:
		return nil, fmt.Errorf("%s requires %s=PEM", inline, kind)
	case p.has(password) && (isPEM || !p.has(location)):
		return nil, fmt.Errorf("%s applies only to a JKS or PKCS12 store in %s; remove it", password, location)
	case p.has(inline):
		store, err := parsePEM(p.Get(inline))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", inline, err)
		}
		return store, nil
	case !p.has(location):
		return nil, nil
	case isPEM:
		return readStore(p, location, readText, func(data []byte) (*keystore.Store, error) {
			return parsePEM(string(data))
		})
	case p.has(kind) && !slices.Contains([]string{"JKS", "PKCS12", "JCEKS"}, strings.ToUpper(p.Get(kind))):
		return nil, p.errorf(kind, "expected JKS, PKCS12 or PEM; other types need a Java security provider")
	}

	return readStore(p, location, readBinary, func(data []byte) (*keystore.Store, error) {
		return keystore.Parse(data, p.optional(password))
	})
}

type storeParser func([]byte) (*keystore.Store, error)

func readStore(p Properties, key string, read reader, parse storeParser) (*keystore.Store, error) {
	data, err := p.readFile(key, read)
	if err != nil {
		return nil, err
	}
	store, err := parse(data)
	if err != nil {
		return nil, p.errorf(key, "%w", err)
	}
	return store, nil
}

// ListenerKeyPairs reads the key store of a server's listener. Properties with the prefix listener.name.NAME override
// those without it. It fails if no key store is configured.
func (p Properties) ListenerKeyPairs(listener string) ([]tls.Certificate, error) {
	prefix := "listener.name." + strings.ToLower(listener) + "."
	own := Properties{written: maps.Clone(p.written), values: maps.Clone(p.values)}
	for key, value := range p.withPrefix(prefix) {
		own.written[key] = p.written[prefix+key]
		own.values[key] = value
	}

	pairs, err := loadKeyPairs(own)
	if err != nil {
		return nil, err
	}
	if len(pairs) == 0 {
		return nil, fmt.Errorf("listener %s has no key store", listener)
	}
	return pairs, nil
}
