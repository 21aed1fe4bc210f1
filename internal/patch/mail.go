package patch

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"mime/quotedprintable"
	"net/mail"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/encoding"

	"observer-patch/internal/textutil"
)

var (
	// mailStart matches the line that precedes each mail of a mailbox, or of git format-patch.
	mailStart   = regexp.MustCompile(`(?m)^From \S+ +\w{3} \w{3} +\d+ \d\d:.*\n`)
	encodedMail = regexp.MustCompile(`(?mi)^Content-Transfer-Encoding: *(quoted-printable|base64)`)
)

// decodeMails replaces each mail that is encoded as quoted-printable or base64 by its body.
func decodeMails(text []byte) (decoded []byte, err error) {
	start := 0
	for _, next := range append(mailStart.FindAllIndex(text, -1), []int{len(text), len(text)}) {
		content := text[start:next[0]]
		if at := encodedMail.FindIndex(content); at != nil {
			if content, err = decodeMail(content); err != nil {
				return nil, fmt.Errorf("line %d says that the mail is encoded, but it cannot be decoded: %w; save only the "+
					"patch, or extract it with 'git mailinfo message.txt fix.diff <MAIL'",
					textutil.LineAt(text, start+at[0]), err)
			}
		}
		decoded = append(append(decoded, content...), text[next[0]:next[1]]...)
		start = next[1]
	}
	return decoded, nil
}

func decodeMail(text []byte) ([]byte, error) {
	message, err := mail.ReadMessage(bytes.NewReader(text))
	if err != nil {
		return nil, err
	}

	var body io.Reader
	switch strings.ToLower(message.Header.Get("Content-Transfer-Encoding")) {
	case "quoted-printable":
		body = quotedprintable.NewReader(message.Body)
	case "base64":
		body = base64.NewDecoder(base64.StdEncoding, message.Body)
	default:
		return nil, errors.New("that line is not in the header of the mail itself")
	}
	content, err := io.ReadAll(body)
	if err != nil {
		return nil, err
	}
	return textutil.Decode(slices.Concat(content, []byte("\n")), encoding.Nop)
}
