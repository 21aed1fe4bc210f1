package auth

import (
	"errors"
	"io/fs"

	"golang.org/x/text/encoding"

	"observer-patch/internal/safefs"
	"observer-patch/internal/textutil"
)

// maxFileBytes limits a client.properties, and each file that it refers to.
const maxFileBytes = 16 << 20

// A reader returns the content of a file.
type reader func(path string) ([]byte, error)

func readText(path string) ([]byte, error) {
	return textutil.ReadFile(path, maxFileBytes, encoding.Nop)
}

func readBinary(path string) ([]byte, error) { return safefs.ReadStream(path, maxFileBytes) }

// readFile reads the file whose path is the value of key.
func (p Properties) readFile(key string, read reader) ([]byte, error) {
	data, err := read(p.Get(key))
	if err != nil {
		return nil, p.errorf(key, "%v", withoutPath(err))
	}
	return data, nil
}

func withoutPath(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return pathErr.Err
	}
	return err
}
