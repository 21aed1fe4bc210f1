package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// LogStart returns the byte offset in the log at which the current process started.
func (n *Node) LogStart() int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.logFrom
}

// CountLines counts the complete log lines after byte offset from that contain text.
func (n *Node) CountLines(from int64, text string) (int, error) {
	file, err := os.Open(n.LogPath())
	if err != nil {
		return 0, fmt.Errorf("log of node %d: %w", n.ID, err)
	}
	defer file.Close()
	if _, err := file.Seek(from, io.SeekStart); err != nil {
		return 0, fmt.Errorf("log of node %d: %w", n.ID, err)
	}
	in := bufio.NewReader(file)
	for count := 0; ; {
		line, err := in.ReadString('\n')
		if errors.Is(err, io.EOF) {
			return count, nil // ignore a partial last line
		}
		if err != nil {
			return count, fmt.Errorf("log of node %d: %w", n.ID, err)
		}
		if strings.Contains(line, text) {
			count++
		}
	}
}
