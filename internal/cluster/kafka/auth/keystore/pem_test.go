package keystore_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka/auth/keystore"
)

func TestADamagedPEMBlockIsNotSkipped(t *testing.T) {
	const block = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
	for name, damaged := range map[string]string{
		"cut off":            block[:32],
		"typographic dashes": strings.ReplaceAll(block, "-----", "—–"),
		"a no-break space":   strings.Replace(block, "AAAA", "AA\u00a0AA", 1),
	} {
		_, err := keystore.ParsePEMCertificates(block + damaged)
		require.ErrorContains(t, err, "cut off", name)
	}
}
