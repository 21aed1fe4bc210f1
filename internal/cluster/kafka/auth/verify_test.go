package auth

import (
	"crypto/x509"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestMatchesHost(t *testing.T) {
	for pattern, want := range map[string]bool{
		"KAFKA-1.example.com":      true,
		"*.example.com":            true,
		"kafka-*.example.com":      true,
		"*-1.example.com":          true,
		"":                         false,
		"*":                        false,
		"*.com":                    false,
		"kafka-1":                  false,
		"kafka-1.example.*":        false,
		"zk-*.example.com":         false,
		"kafka-1*1.example.com":    false,
		"*.kafka-1.example.com":    false,
		"\u212aafka-1.example.com": false,
	} {
		assert.Equal(t, want, matchesHost(pattern, "kafka-1.example.com"), pattern)
	}
	assert.False(t, matchesHost("", ""), "a certificate without names, for the address :9092")
}

// The public verifier trusts the system's CAs, and the private verifier has its own trust store. In each case, name is
// the DNS name in the certificate, and host is the address that the client connects to.
func TestVerifyHostname(t *testing.T) {
	public := verifier{}
	private := verifier{roots: x509.NewCertPool()}
	tests := []struct {
		verifier
		name  string
		host  string
		valid bool
	}{
		{verifier: private, name: "kafka-1", host: "kafka-1", valid: true},
		{verifier: private, name: "kafka_1", host: "kafka_1"},
		{verifier: private, name: "*.example.com", host: "-a.example.com"},
		{verifier: private, name: "*.prod", host: "kafka.prod", valid: true},
		{verifier: public, name: "*.example.com", host: "kafka.example.com.", valid: true},
		{verifier: public, name: "*.co.uk", host: "kafka.co.uk"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			err := test.verifyHostname([]*x509.Certificate{{DNSNames: []string{test.name}}}, test.host)
			assert.Equal(t, test.valid, err == nil, "%s for %s: %v", test.name, test.host, err)
		})
	}
}
