package archive

import (
	"crypto/sha512"
	"encoding/hex"
	"io"
	"os"
	"regexp"
	"strings"

	"golang.org/x/text/encoding"

	"observer-patch/internal/errkind"
	"observer-patch/internal/safefs"
	"observer-patch/internal/textutil"
)

// sha512Pattern matches 128 hex digits, either contiguous or in groups of eight as 'gpg --print-md' prints them.
var sha512Pattern = regexp.MustCompile(`(?i)\b(?:[0-9a-f]{128}|[0-9a-f]{8}(?:\s+[0-9a-f]{8}){15})\b`)

// ReadSHA512 returns the lowercase hex digest in value, which is a file name or the text itself. It accepts a bare
// digest and the formats of sha512sum, openssl and 'gpg --print-md', which upstream uses. Anything but exactly one
// digest is an [errkind.Invalid] error.
func ReadSHA512(value string) (string, error) {
	text := []byte(value)
	if _, err := os.Stat(value); err == nil || !sha512Pattern.Match(text) {
		if text, err = textutil.ReadFile(value, 1<<20, encoding.Nop); err != nil {
			return "", errkind.Invalid.Errorf("expected 128 hexadecimal digits or a .sha512 file: %w", err)
		}
	}

	found := sha512Pattern.FindAllString(string(text), -1)
	if len(found) != 1 {
		return "", errkind.Invalid.Errorf("%s has %d SHA-512 digests; expected one, as in upstream's .sha512 file",
			value, len(found))
	}
	return strings.ToLower(strings.Join(strings.Fields(found[0]), "")), nil
}

// HasChecksum reports whether a file matches the digest in the .sha512 file next to it.
func HasChecksum(name string) bool {
	want, err := ReadSHA512(name + ChecksumSuffix)
	return err == nil && CheckSHA512(name, want) == nil
}

// CheckSHA512 returns an [errkind.Integrity] error unless a file has the given lowercase hex digest.
func CheckSHA512(name, want string) error {
	file, err := safefs.OpenFollowing(name)
	if err != nil {
		return errkind.Invalid.Wrap(err)
	}
	defer file.Close()

	sum := sha512.New()
	if _, err := io.Copy(sum, file); err != nil {
		return err
	}
	if found := hex.EncodeToString(sum.Sum(nil)); found != want {
		return errkind.Integrity.Errorf("%s: expected SHA-512 %s, found %s. Check that the archive and the checksum "+
			"are for the same Kafka version, and download the archive again from another mirror", name, want, found)
	}
	return nil
}
