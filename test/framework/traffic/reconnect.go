package traffic

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

const reconnectBackoff = time.Second

// withReconnectBackoff fails new connections to a broker for a moment after a request to it has timed out, as
// reconnect.backoff.ms does in the Java client. Without it, franz-go can stay with a frozen leader for half a minute:
//
//  1. A produce request times out, and the client queues its five batches for the same broker again.
//  2. A metadata response names the new leader, but the partition waits for those five requests.
//  3. Each of them connects twice. The broker's kernel accepts the connection, and the handshake times out.
func withReconnectBackoff(dial DialFunc) DialFunc {
	var mu sync.Mutex
	timedOut := map[string]time.Time{}

	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		mu.Lock()
		backsOff := time.Since(timedOut[addr]) < reconnectBackoff
		mu.Unlock()
		if backsOff {
			return nil, &net.OpError{Op: "dial", Net: network, Err: os.ErrDeadlineExceeded}
		}

		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return watchedConn{Conn: conn, onTimeout: func() {
			mu.Lock()
			defer mu.Unlock()
			timedOut[addr] = time.Now()
		}}, nil
	}
}

type watchedConn struct {
	net.Conn
	onTimeout func()
}

func (c watchedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.onTimeout()
	}
	return n, err
}
