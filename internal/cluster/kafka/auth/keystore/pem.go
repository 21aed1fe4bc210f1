package keystore

import (
	"crypto"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// pemBlock matches a PEM block. Unlike encoding/pem, it does not require line breaks, because a multi-line value in a
// properties file is joined into one line.
var pemBlock = regexp.MustCompile(`-+BEGIN([^-]*)-+(?:\s*[\w-]+:.*\n)*([a-zA-Z0-9/+=\s]*)-+END`)

var pemStart = regexp.MustCompile(`[-–—]BEGIN\b`)

// decodePEM returns the blocks whose label contains label. It fails if there is none.
func decodePEM(text, label string) ([]pem.Block, error) {
	var blocks []pem.Block
	for _, match := range pemBlock.FindAllStringSubmatch(text, -1) {
		kind := strings.Join(strings.Fields(match[1]), " ")
		if !strings.Contains(kind, label) {
			continue
		}
		if strings.Contains(match[0], "DEK-Info:") {
			return nil, errors.New("the key is encrypted in OpenSSL's legacy format; convert it with 'openssl pkcs8 -topk8'")
		}

		encoded := strings.Join(strings.Fields(match[2]), "")
		der, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "="))
		if err != nil {
			return nil, fmt.Errorf("PEM block %s: %w", label, err)
		}
		blocks = append(blocks, pem.Block{Type: kind, Bytes: der})
	}

	if begun := len(pemStart.FindAllString(text, -1)); begun > len(pemBlock.FindAllString(text, -1)) {
		return nil, errors.New("a PEM block is cut off, or has typographic dashes or spaces; copy the file again")
	}
	if len(blocks) == 0 {
		return nil, fmt.Errorf("no PEM block of type %s", label)
	}
	return blocks, nil
}

// ParsePEMCertificates returns a store that trusts the certificates in text. It fails if there is none.
func ParsePEMCertificates(text string) (*Store, error) {
	blocks, err := decodePEM(text, "CERTIFICATE")
	if err != nil {
		return nil, err
	}
	store := &Store{}
	for _, block := range blocks {
		store.trusted = append(store.trusted, block.Bytes)
	}
	return store, nil
}

// ParsePEMKeyPair returns a store with one private key and its certificate chain, leaf first. chain and key may be the
// same text.
func ParsePEMKeyPair(chain, key string) (*Store, error) {
	certs, err := ParsePEMCertificates(chain)
	if err != nil {
		return nil, err
	}
	decrypt := func(password string) (crypto.PrivateKey, error) { return ParsePEMKey(key, password) }
	return &Store{keys: []keyEntry{{chain: certs.trusted, decrypt: decrypt}}}, nil
}

// ParsePEMKey returns the only private key in text. The password applies to an encrypted PKCS #8 key.
func ParsePEMKey(text, password string) (crypto.PrivateKey, error) {
	blocks, err := decodePEM(text, "PRIVATE KEY")
	switch {
	case err != nil:
		return nil, err
	case len(blocks) > 1:
		return nil, fmt.Errorf("%d private keys, expected one", len(blocks))
	case blocks[0].Type == "ENCRYPTED PRIVATE KEY":
		return decryptKey(blocks[0].Bytes, password)
	}
	return parseKey(blocks[0].Bytes)
}
