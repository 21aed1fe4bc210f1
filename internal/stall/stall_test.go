package stall

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTransport(t *testing.T) {
	const (
		limit  = time.Minute
		slow   = limit - time.Second
		silent = limit + time.Second
		chunk  = 64 << 10
	)
	tests := []struct {
		name string
		// These are the pauses before each chunk of the upload, the response's header, each byte of the download, and the
		// caller's first read.
		upload, header, download, caller time.Duration

		want error
	}{
		{name: "a slow upload takes longer than the limit", upload: slow / 2},
		{name: "a slow download takes longer than the limit", header: slow, download: slow},
		{name: "a busy caller is not a silent server", caller: silent},
		{name: "the server stops reading", upload: silent, want: ErrStalled},
		{name: "the server does not answer", header: silent, want: ErrStalled},
		{name: "the server stops sending", download: silent, want: ErrStalled},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, server := net.Pipe()
				done := make(chan struct{})
				defer func() { <-done }()
				go func() { // errors mean that the client has disconnected
					defer close(done)
					defer server.Close()
					for range 4 {
						<-time.After(test.upload)
						_, _ = io.CopyN(io.Discard, server, chunk)
					}
					go func() { _, _ = io.Copy(io.Discard, server) }()
					synctest.Wait()
					<-time.After(test.header)
					_, _ = io.WriteString(server, "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n")
					for range 3 {
						<-time.After(test.download)
						_, _ = io.WriteString(server, "x")
					}
				}()

				base := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return client, nil }}
				watched := http.Client{Transport: Transport{Base: base, Limit: limit}}
				response, err := watched.Post("http://server/", "", strings.NewReader(strings.Repeat("x", 4*chunk)))
				if err == nil {
					defer response.Body.Close()
					<-time.After(test.caller)
					_, err = io.ReadAll(response.Body)
				}
				require.ErrorIs(t, err, test.want)
			})
		})
	}
}
