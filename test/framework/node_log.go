package framework

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"observer-patch/internal/localkafka"
	"observer-patch/test/framework/localtest"
)

// CountLogLines counts the complete lines that contain text in a node's log, after byte offset from.
func CountLogLines(n *localkafka.Node, from int64, text string) (int, error) {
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

// Fencing is the expiry of a broker's session, as a KRaft controller logged it.
type Fencing struct {
	Controller int32
	Broker     int32
	At         time.Time
}

var fencingLine = regexp.MustCompile(`(?m)^\[([^\]]+)\] .* Fencing broker (\d+) `)

// Fencings returns the session expiries that the controllers have logged after since. The result can include expiries
// that had no effect, because a controller keeps logging them until it notices that it has lost its leadership.
func Fencings(c *localtest.Cluster, since time.Time) (fencings []Fencing, err error) {
	for _, id := range c.ControllerIDs() {
		log, err := os.ReadFile(c.Node(id).LogPath())
		if err != nil {
			return nil, fmt.Errorf("log of node %d: %w", id, err)
		}
		for _, match := range fencingLine.FindAllStringSubmatch(string(log), -1) {
			at, timeErr := time.ParseInLocation(time.DateTime, match[1], time.Local)
			broker, idErr := strconv.ParseInt(match[2], 10, 32)
			if err := errors.Join(timeErr, idErr); err != nil {
				return nil, fmt.Errorf("log of node %d: %w", id, err)
			}
			if at.After(since) {
				fencings = append(fencings, Fencing{Controller: id, Broker: int32(broker), At: at})
			}
		}
	}
	return fencings, nil
}
