package keystore_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha1"
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"slices"
	"testing"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/stretchr/testify/require"
	"software.sslmate.com/src/go-pkcs12"

	"observer-patch/internal/cluster/kafka/auth/keystore"
)

// Key stores written by Java and OpenSSL are tested separately, by `make suite NAME=e2e/login`.
func TestPKCS12(t *testing.T) {
	key, der := selfSigned(t)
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

// FuzzParse requires that no store causes a panic, or an error that contains the password.
func FuzzParse(f *testing.F) {
	const password = "hunter2"
	key, der := selfSigned(f)
	for _, encoder := range []*pkcs12.Encoder{pkcs12.LegacyRC2, pkcs12.Modern2023, pkcs12.Modern2026} {
		data, err := encoder.WithIterations(2).Encode(key, &x509.Certificate{Raw: der}, nil, password)
		require.NoError(f, err)
		f.Add(data)
		// Also add the store without its MAC. Otherwise, mutated inputs would fail the integrity check before decryption.
		var withoutMAC struct {
			Version  asn1.RawValue
			AuthSafe asn1.RawValue
		}
		_, err = asn1.Unmarshal(data, &withoutMAC)
		require.NoError(f, err)
		data, err = asn1.Marshal(withoutMAC)
		require.NoError(f, err)
		f.Add(data)
	}
	f.Add(encodeJKS(f, key, der, password))
	for _, entry := range []string{
		"00000000" + "ffffffff", // four billion certificates
		"00000010" + "300e300c060a2b060104012a02110101" + "00000001" + "00000000",     // no key
		"00000012" + "3010300c060a2b060104012a021101010400" + "00000001" + "00000000", // shorter than its salt
	} {
		const oneKey = "feedfeed" + "00000001" + "00000001" + "00000001" + "0000" + "0000000000000000"
		data, err := hex.DecodeString(oneKey + entry)
		require.NoError(f, err)
		f.Add(append(data, make([]byte, sha1.Size)...))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, storePassword := range []*string{nil, new(password)} {
			store, err := keystore.Parse(data, storePassword)
			if err == nil {
				_, _ = store.TrustAnchors()
				_, err = store.KeyPairs(password)
			}
			if !bytes.Contains(data, []byte(password)) {
				require.NotContains(t, fmt.Sprint(err), password)
			}
		}
	})
}

func TestJKS(t *testing.T) {
	key, der := selfSigned(t)
	data := encodeJKS(t, key, der, "right")
	_, err := keystore.Parse(data, new("wrong"))
	require.ErrorContains(t, err, "password")
	store, err := keystore.Parse(data, new("right"))
	require.NoError(t, err)
	_, err = store.KeyPairs("wrong")
	require.ErrorContains(t, err, "password")
	pairs, err := store.KeyPairs("right")
	require.NoError(t, err)
	require.Equal(t, key, pairs[0].PrivateKey)
	for size := range data {
		_, err := keystore.Parse(data[:size], nil)
		require.Error(t, err, "truncated to %d bytes", size)
	}
}

func selfSigned(t testing.TB) (ed25519.PrivateKey, []byte) {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
	require.NoError(t, err)
	return key, der
}

func encodeJKS(t testing.TB, key ed25519.PrivateKey, der []byte, password string) []byte {
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	file := jks.New()
	cert := jks.Certificate{Type: "X.509", Content: der}
	entry := jks.PrivateKeyEntry{PrivateKey: pkcs8, CertificateChain: []jks.Certificate{cert}}
	require.NoError(t, file.SetPrivateKeyEntry("key", entry, []byte(password)))
	require.NoError(t, file.SetTrustedCertificateEntry("ca", jks.TrustedCertificateEntry{Certificate: cert}))
	var out bytes.Buffer
	require.NoError(t, file.Store(&out, []byte(password)))
	return out.Bytes()
}
