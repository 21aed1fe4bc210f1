package traffic

import (
	"context"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyABrokerThatHasJustTimedOutIsAvoided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := withReconnectBackoff(func(context.Context, string, string) (net.Conn, error) {
			silent, _ := net.Pipe()
			return silent, silent.SetReadDeadline(time.Now().Add(RequestTimeout))
		})
		conn, err := dial(t.Context(), "tcp", "frozen")
		require.NoError(t, err)
		_, err = conn.Read(make([]byte, 1))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)

		_, err = dial(t.Context(), "tcp", "frozen")
		require.Error(t, err)
		_, err = dial(t.Context(), "tcp", "other")
		require.NoError(t, err)

		time.Sleep(reconnectBackoff)
		_, err = dial(t.Context(), "tcp", "frozen")
		require.NoError(t, err)
	})
}
