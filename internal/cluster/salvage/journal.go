package salvage

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// journal remembers where the batches of one partition are in a target. The target's log is the authority; the journal
// speaks only for offsets that retention or compaction may have removed since.
type journal struct {
	path    string
	offsets map[digest]int64
	file    *os.File
}

// journalLine has a batch's identity and offset. The period tells a complete line from a torn one.
const journalLine = "%x %d."

func readJournal(dir string, source, target Origin) (*journal, error) {
	name := fmt.Sprintf("%.16x.journal", sha256.Sum256([]byte(source.key()+target.ClusterID+target.key())))
	j := &journal{path: filepath.Join(dir, name), offsets: map[digest]int64{}}
	f, err := openFile(j.path)
	if errors.Is(err, os.ErrNotExist) {
		return j, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		var id []byte
		var offset int64
		if _, err := fmt.Sscanf(lines.Text(), journalLine, &id, &offset); err == nil && len(id) == len(digest{}) {
			j.offsets[digest(id)] = offset
		}
	}
	return j, lines.Err()
}

func (j *journal) record(id digest, offset int64) (err error) {
	if known, ok := j.offsets[id]; ok && known == offset {
		return nil
	}
	if j.file == nil {
		if j.file, err = os.OpenFile(j.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
			return err
		}
	}
	_, err = fmt.Fprintf(j.file, "\n"+journalLine, id, offset)
	return err
}

func (j *journal) close() error {
	if j.file == nil {
		return nil
	}
	return cmp.Or(j.file.Sync(), j.file.Close())
}
