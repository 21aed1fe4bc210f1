package quorum

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"observer-patch/internal/safefs"
)

// A quorum recovery selects the metadata log with the highest last epoch. No checksum covers the epoch of a batch or
// the name of a snapshot, so one flipped bit could make a stale log look like the newest. This file checks the epoch
// against the other files in which Kafka stores it.

// epochCheckpointName is the file with the first offset of each epoch (KIP-101). Kafka adds an entry before it appends
// the first batch of that epoch.
const epochCheckpointName = "leader-epoch-checkpoint"

// checkLastEpoch compares the log's last epoch with quorum-state and the leader epoch checkpoint. The log alone cannot
// reveal a corrupted epoch in a final LeaderChange record, because such a record may have any higher epoch.
func (s *source) checkLastEpoch() error {
	if !s.log.lastBatch.Known { // the log is only a snapshot, and readSnapshot has checked its epoch
		return nil
	}

	dir := filepath.Join(s.dir, LogName)
	end := s.log.end
	if s.quorumEpoch > 0 && end.Epoch > s.quorumEpoch {
		return explainUnreadable(filepath.Join(dir, StateName),
			fmt.Errorf("it has epoch %d, but the log ends at %s", s.quorumEpoch, end))
	}

	path := filepath.Join(dir, epochCheckpointName)
	content, err := safefs.ReadFollowing(path, smallFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	for line := range strings.Lines(string(content)) {
		var start Position
		_, err := fmt.Sscanf(line, "%d %d", &start.Epoch, &start.Offset) // fails on the two header lines, which are skipped
		isLastBatch := err == nil && start.Offset == s.log.lastBatch.Value
		if isLastBatch && start.Epoch != end.Epoch {
			return explainUnreadable(path, fmt.Errorf("it has %s, but the log ends at %s", start, end))
		}
	}
	return nil
}
