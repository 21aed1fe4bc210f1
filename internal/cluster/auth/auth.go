// Package auth translates the TLS and SASL settings of a Java client.properties into franz-go options. It supports
// PEM, JKS and PKCS12 stores, and the mechanisms PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and GSSAPI.
package auth

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/textutil"
)

// Options returns the client options for the security.*, ssl.* and sasl.* properties, loading the stores and keytabs
// that they name. An unsupported property that may affect security is an error. It calls warn if hostname
// verification is disabled.
func Options(props map[string]string, warn func(string)) ([]kgo.Opt, error) {
	p := newProperties(props)
	opts, err := securityOptions(p, warn)
	if err != nil {
		return nil, err
	}
	unsupported := p.unconsumed()
	for _, key := range unsupported {
		if near, ok := textutil.Nearest(key, slices.Sorted(maps.Keys(p.taken))); ok {
			return nil, fmt.Errorf("unknown key %s; did you mean %s?", key, near)
		}
	}
	if len(unsupported) > 0 {
		return nil, fmt.Errorf("%s: not supported, and security may depend on it; remove it, or use Kafka's own scripts",
			strings.Join(unsupported, ", "))
	}
	return opts, nil
}
