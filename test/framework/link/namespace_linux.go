package link

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// dialInNamespace connects from the network namespace that the file at path refers to. addr must contain an IP address,
// because a host name would be resolved on another thread, outside the namespace.
func dialInNamespace(ctx context.Context, path, network, addr string) (conn net.Conn, err error) {
	namespace, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		// The thread is never unlocked, so it exits with this goroutine and no other goroutine runs in the namespace.
		runtime.LockOSThread()
		if err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			err = fmt.Errorf("enter network namespace %s: %w", path, err)
			return
		}
		conn, err = new(net.Dialer).DialContext(ctx, network, addr)
	}()
	<-done
	return conn, err
}
