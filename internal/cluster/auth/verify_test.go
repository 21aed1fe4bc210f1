package auth

import (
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
