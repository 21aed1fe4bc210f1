package keystore_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"software.sslmate.com/src/go-pkcs12"

	"observer-patch/internal/cluster/auth/keystore"
)

// The stores of Java and OpenSSL are covered by `make login-test`.
func TestPKCS12(t *testing.T) {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
	require.NoError(t, err)
	for _, encoder := range []*pkcs12.Encoder{pkcs12.LegacyRC2, pkcs12.LegacyDES, pkcs12.Modern2023, pkcs12.Modern2026} {
		for _, password := range []string{"", "sécret"} {
			data, err := encoder.WithIterations(2).Encode(key, &x509.Certificate{Raw: der}, nil, password)
			require.NoError(t, err)
			store, err := keystore.Parse(data, &password)
			require.NoError(t, err)
			pairs, err := store.KeyPairs(password)
			require.NoError(t, err)
			require.Len(t, pairs, 1)
			require.Equal(t, key, pairs[0].PrivateKey)

			// Corruption is either detected or harmless.
			for i := range data {
				corrupt := slices.Clone(data)
				corrupt[i] ^= 1
				if store, err := keystore.Parse(corrupt, &password); err == nil {
					got, err := store.KeyPairs(password)
					require.NoError(t, err, "byte %d", i)
					require.Equal(t, pairs, got, "byte %d", i)
				}
			}
		}
	}
}
