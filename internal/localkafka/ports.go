package localkafka

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"
)

// The range is below Linux's ephemeral ports (32768 and up), so outgoing connections cannot take a stopped broker's
// port.
const (
	firstPort = 20000
	lastPort  = 31999
)

// PortLockDir returns the directory of the lock files. Clusters avoid each other's ports only if they share this
// directory. Each user has a separate directory, because one user cannot open the lock files of another.
func PortLockDir() string {
	return filepath.Join(os.TempDir(), fmt.Sprint("observer-patch-ports-", os.Getuid()))
}

// ReservePort returns a free TCP port of 127.0.0.1. A lock file keeps other local clusters from taking the port, even
// while nothing is listening. release keeps that file, because removing it would race with the next process to lock it.
func ReservePort() (port int, release func(), err error) {
	if err := os.MkdirAll(PortLockDir(), 0o777); err != nil {
		return 0, nil, fmt.Errorf("directory for port locks: %w", err)
	}
	for range 1000 {
		port := firstPort + rand.IntN(lastPort-firstPort+1)
		lock := flock.New(filepath.Join(PortLockDir(), fmt.Sprint(port)))
		got, err := lock.TryLock()
		if err != nil {
			return 0, nil, fmt.Errorf("lock port %d: %w", port, err)
		}
		if !got {
			continue
		}
		release := func() { _ = lock.Close() } // released on exit in any case
		if probe, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port)); err == nil && probe.Close() == nil {
			return port, release, nil
		}
		release() // in use by another process
	}
	return 0, nil, fmt.Errorf("no free port between %d and %d after 1000 tries", firstPort, lastPort)
}

// ReservePort reserves a port until the cluster is closed.
func (c *Cluster) ReservePort() (int, error) {
	port, release, err := ReservePort()
	if err == nil {
		c.releases = append(c.releases, release)
	}
	return port, err
}
