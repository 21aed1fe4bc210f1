package localkafka

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// dialInNamespace connects from the network namespace that the file at path refers to. addr must have an IP address,
// because the lookup of a name would leave the thread.
func dialInNamespace(ctx context.Context, path, network, addr string) (conn net.Conn, err error) {
	namespace, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		// Never unlocked: the thread ends with this goroutine, so that no other one runs in the namespace.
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
