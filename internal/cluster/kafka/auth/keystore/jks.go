package keystore

import (
	"bytes"
	"crypto"
	"crypto/sha1"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"unicode"
	"unicode/utf16"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
)

// parseJKS reads a JKS or JCEKS store. data must be longer than the magic number and the digest together.
func parseJKS(data []byte, password *string) (*Store, error) {
	body, digest := data[:len(data)-sha1.Size], data[len(data)-sha1.Size:]
	if password != nil && !bytes.Equal(digest, jksDigest(*password, body)) {
		return nil, errPassword
	}

	// keystore-go always checks the digest, but Java reads a trust store without its password. Give the library a copy
	// with an empty password. A JCEKS store without keys differs from JKS only in its magic number.
	body = slices.Concat(jksMagic, body[len(jksMagic):])
	file := jks.New(jks.WithOrderedAliases(), jks.WithCaseExactAliases())
	unprotected := bytes.NewReader(slices.Concat(body, jksDigest("", body)))
	if err := file.Load(&lengthChecker{data: unprotected, textFollows: true}, nil); err != nil {
		return nil, unsupported(err)
	}

	store := &Store{}
	for _, alias := range file.Aliases() {
		if entry, err := file.GetTrustedCertificateEntry(alias); err == nil {
			store.trusted = append(store.trusted, entry.Certificate.Content)
			continue
		}

		chain, err := file.GetPrivateKeyEntryCertificateChain(alias)
		if err != nil || len(chain) == 0 {
			return nil, errFormat
		}
		key := keyEntry{decrypt: func(password string) (crypto.PrivateKey, error) {
			if bytes.HasPrefix(data, jceksMagic) {
				return nil, unsupported(errors.New("it contains a JCEKS key"))
			}
			return decryptJKSKey(file, alias, password)
		}}
		for _, cert := range chain {
			key.chain = append(key.chain, cert.Content)
		}
		store.keys = append(store.keys, key)
	}
	return store, nil
}

func decryptJKSKey(file jks.KeyStore, alias, password string) (_ crypto.PrivateKey, err error) {
	defer recoverMalformed(&err)

	var latin1 []byte // keystore-go treats each byte as one character
	for _, r := range password {
		if r > unicode.MaxLatin1 {
			return nil, errors.New("the password of a JKS key must contain only Latin-1 characters; " +
				"change it with 'keytool -keypasswd -keystore FILE -alias ALIAS'")
		}
		latin1 = append(latin1, byte(r))
	}

	entry, err := file.GetPrivateKeyEntry(alias, latin1)
	if err != nil {
		return nil, errPassword
	}
	return parseKey(entry.PrivateKey)
}

// jksDigest returns the checksum at the end of a JKS file.
func jksDigest(password string, body []byte) []byte {
	var encoded []byte
	for _, unit := range utf16.Encode([]rune(password)) {
		encoded = binary.BigEndian.AppendUint16(encoded, unit)
	}
	sum := sha1.Sum(slices.Concat(encoded, []byte("Mighty Aphrodite"), body))
	return sum[:]
}

// lengthChecker rejects 32-bit numbers that exceed the size of the store. keystore-go reads one field at a time, and
// allocates whatever a length field says, so one corrupt byte could otherwise exhaust memory.
type lengthChecker struct {
	data *bytes.Reader
	// textFollows is set if the next four bytes are the magic number or a four-letter text, and so not a length.
	textFollows bool
}

// Read implements io.Reader.
func (c *lengthChecker) Read(field []byte) (int, error) {
	n, err := c.data.Read(field)
	isNumber := len(field) == 4 && !c.textFollows
	if isNumber && (n < len(field) || int64(binary.BigEndian.Uint32(field)) > c.data.Size()) {
		return 0, io.ErrUnexpectedEOF
	}
	c.textFollows = bytes.Equal(field, []byte{0, 4})
	return n, err
}
