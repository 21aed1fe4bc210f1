package host

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
)

// An observer.ids file lists the broker IDs of the observers. The size limit and the syntax below must match the
// broker's parser, ObserverIds.java. Both implementations are tested with testdata/ids-files.json.
const maxIDsFileBytes = 1 << 20

var (
	idsFileIgnored = regexp.MustCompile(`#[^\n-\r\x{85}\x{2028}\x{2029}\x00]*|[\x{85}\p{Z}\x{feff}]`)
	idsFileWord    = regexp.MustCompile(`[^\s\v,]+`)
)

// validateIDsFile returns the reason why a node would reject an observer.ids file, or nil.
func validateIDsFile(file io.Reader) error {
	content, err := io.ReadAll(io.LimitReader(file, maxIDsFileBytes+1))
	if err != nil {
		return err
	}
	if len(content) > maxIDsFileBytes {
		return errors.New("it is larger than 1 MB")
	}

	text := idsFileIgnored.ReplaceAllString(string(content), " ")
	words := idsFileWord.FindAllString(text, -1)
	for _, word := range words {
		if _, err := strconv.ParseUint(word, 10, 31); err != nil {
			return fmt.Errorf("%.40q is not a broker ID", word)
		}
	}
	if len(words) == 0 && strings.Contains(text, ",") {
		return errors.New("it contains commas, but no broker ID")
	}
	return nil
}
