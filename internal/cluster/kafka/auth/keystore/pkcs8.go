package keystore

import (
	"crypto"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"

	"software.sslmate.com/src/go-pkcs12"
)

// The object identifiers of RFC 7292 and RFC 9579.
var (
	oidData           = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 1}
	oidShroudedKeyBag = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 2}
	oidCertBag        = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 3}
	oidX509           = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 22, 1}
	oidPBKDF2         = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 12}
	oidPBMAC1         = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 14}
	oidHMACSHA256     = asn1.ObjectIdentifier{1, 2, 840, 113549, 2, 9}
)

// ConvertKeyCommand encrypts the PEM key FILE with a cipher that both this package and Kafka support.
const ConvertKeyCommand = "openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES -provider legacy -provider default " +
	"-in FILE -out converted.key"

// decryptKey decodes an EncryptedPrivateKeyInfo (RFC 5958). go-pkcs12 implements the ciphers, but only decrypts a key
// that is inside a store.
func decryptKey(der []byte, password string) (_ crypto.PrivateKey, err error) {
	defer recoverMalformed(&err)

	store, err := wrapInPKCS12(der, password)
	if err != nil {
		return nil, err
	}
	key, _, _, err := pkcs12.DecodeChain(store, password)
	if err != nil {
		return nil, fmt.Errorf("cannot read the encrypted key (%w); is the password right? "+
			"If so, convert the key with '%s'", err, ConvertKeyCommand)
	}
	return key, nil
}

// wrapInPKCS12 returns a store that contains an encrypted key. Its certificate and its MAC protect nothing, and exist
// only because go-pkcs12 requires them.
func wrapInPKCS12(encryptedKey []byte, password string) ([]byte, error) {
	signer := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	cert, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, signer.Public(), signer)
	if err != nil {
		return nil, err
	}

	const version, iterations = 3, 1
	salt := make([]byte, sha256.Size)
	macKey, err := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size)
	if err != nil {
		return nil, err
	}

	type sequence = []any
	encode := func(value any) []byte {
		der, marshalErr := asn1.Marshal(value)
		err = errors.Join(err, marshalErr)
		return der
	}
	typed := func(id asn1.ObjectIdentifier, value any) sequence {
		return sequence{id, asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Bytes: encode(value)}}
	}

	keyBag := typed(oidShroudedKeyBag, asn1.RawValue{FullBytes: encryptedKey})
	certBag := typed(oidCertBag, typed(oidX509, cert))
	content := encode(sequence{typed(oidData, encode(sequence{keyBag, certBag}))})

	mac := hmac.New(sha256.New, macKey)
	mac.Write(content)
	kdf := sequence{oidPBKDF2, sequence{salt, iterations, sha256.Size, sequence{oidHMACSHA256}}}
	algorithm := sequence{oidPBMAC1, sequence{kdf, sequence{oidHMACSHA256}}}
	store := encode(sequence{version, typed(oidData, content), sequence{sequence{algorithm, mac.Sum(nil)}, salt}})
	return store, err
}
