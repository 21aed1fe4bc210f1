package auth

import (
	"crypto/x509"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestMatchesHost(t *testing.T) {
	for pattern, want := range map[string]bool{
		"KAFKA-1.example.com": true, "*.example.com": true, "kafka-*.example.com": true, "*-1.example.com": true,
		"": false, "*": false, "*.com": false, "kafka-1": false, "kafka-1.example.*": false, "zk-*.example.com": false,
		"kafka-1*1.example.com": false, "*.kafka-1.example.com": false, "\u212aafka-1.example.com": false,
	} {
		assert.Equal(t, want, matchesHost(pattern, "kafka-1.example.com"), pattern)
	}
	assert.False(t, matchesHost("", ""), "a certificate without names, for the address :9092")
}

func TestVerifyHostname(t *testing.T) {
	public := verifier{}
	private := verifier{roots: x509.NewCertPool()}
	for _, tc := range []struct {
		verifier
		name, host string
		valid      bool
	}{
		{private, "kafka-1", "kafka-1", true},
		{private, "kafka_1", "kafka_1", false},
		{private, "*.example.com", "-a.example.com", false},
		{private, "*.prod", "kafka.prod", true},
		{public, "*.example.com", "kafka.example.com.", true},
		{public, "*.co.uk", "kafka.co.uk", false},
	} {
		err := tc.verifyHostname([]*x509.Certificate{{DNSNames: []string{tc.name}}}, tc.host)
		assert.Equal(t, tc.valid, err == nil, "%s for %s: %v", tc.name, tc.host, err)
	}
}
