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

// ports reserves loopback TCP ports. A lock file per port keeps other local clusters from taking the port, even while
// nothing is listening.
type ports struct {
	dir   string
	locks []*flock.Flock
}

// PortLockDir returns the directory of the lock files. Clusters avoid each other's ports only if they share this
// directory. Each user has a separate directory, because one user cannot open the lock files of another.
func PortLockDir() string {
	return filepath.Join(os.TempDir(), fmt.Sprint("observer-patch-ports-", os.Getuid()))
}

func newPorts() (*ports, error) {
	dir := PortLockDir()
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, fmt.Errorf("directory for port locks: %w", err)
	}
	return &ports{dir: dir}, nil
}

// reserve locks and returns a free port.
func (p *ports) reserve() (int, error) {
	for range 1000 {
		port := firstPort + rand.IntN(lastPort-firstPort+1)
		lock := flock.New(filepath.Join(p.dir, fmt.Sprint(port)))
		got, err := lock.TryLock()
		if err != nil {
			return 0, fmt.Errorf("lock port %d: %w", port, err)
		}
		if !got {
			continue
		}
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			_ = lock.Close() // in use by another process
			continue
		}
		if err := l.Close(); err != nil {
			return 0, fmt.Errorf("close probe of port %d: %w", port, err)
		}
		p.locks = append(p.locks, lock)
		return port, nil
	}
	return 0, fmt.Errorf("no free port between %d and %d after 1000 tries", firstPort, lastPort)
}

// release unlocks all ports. It keeps the lock files, because removing one would race with the next process to lock it.
func (p *ports) release() {
	for _, l := range p.locks {
		_ = l.Close() // released on exit in any case
	}
}

// ReservePort returns a free TCP port of 127.0.0.1 for a server that is not part of a Cluster. The port is outside the
// ephemeral range, so outgoing connections cannot take it. Local clusters avoid it until release is called.
func ReservePort() (port int, release func(), err error) {
	p, err := newPorts()
	if err != nil {
		return 0, nil, err
	}
	port, err = p.reserve()
	return port, p.release, err
}
