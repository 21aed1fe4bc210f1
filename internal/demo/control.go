package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"syscall"

	"observer-patch/internal/errkind"
)

// Status returns the state of the practice cluster. Like Stop, Start and Wait, it fails if no cluster is running.
func (h Home) Status(ctx context.Context) (State, error) {
	return h.send(ctx, request{Action: actionStatus})
}

// Stop kills brokers, and waits until the controller has fenced them. Each target is a broker ID or a rack. If
// loseRecords is set, the brokers first acknowledge records that the surviving brokers do not receive.
func (h Home) Stop(ctx context.Context, targets []string, loseRecords bool) (State, error) {
	return h.send(ctx, request{Action: actionStop, Targets: targets, LoseRecords: loseRecords})
}

// Start starts brokers, and waits until they have registered. Each target is a broker ID or a rack.
func (h Home) Start(ctx context.Context, targets []string) (State, error) {
	return h.send(ctx, request{Action: actionStart, Targets: targets})
}

// Wait returns when the brokers have finished catching up, promoting and demoting.
func (h Home) Wait(ctx context.Context) (State, error) {
	return h.send(ctx, request{Action: actionWait})
}

// send sends a request to the supervisor, the background process that runs the cluster, and waits for the result. If
// ctx is canceled first, the supervisor abandons the request.
func (h Home) send(ctx context.Context, req request) (State, error) {
	body, err := json.Marshal(req)
	if err != nil {
		return State{}, err
	}
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://localhost", bytes.NewReader(body))
	if err != nil {
		return State{}, err
	}

	transport := &http.Transport{DialContext: h.dial, DisableKeepAlives: true}
	reply, err := transport.RoundTrip(post)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) {
		return State{}, errkind.Refused.Errorf("no practice cluster is running; start one with 'observer-patch demo up'")
	}
	if err != nil {
		return State{}, fmt.Errorf("contact the supervisor of the practice cluster: %w", err)
	}
	defer reply.Body.Close()

	var resp response
	if err := json.NewDecoder(reply.Body).Decode(&resp); err != nil {
		return State{}, fmt.Errorf("read the response of the practice cluster's supervisor: %w", err)
	}
	if resp.Error != "" {
		return State{}, resp.Kind.Wrap(errors.New(resp.Error))
	}
	return resp.State, nil
}

func (h Home) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	dir, err := os.Open(h.dir)
	if err != nil {
		return nil, err
	}
	defer dir.Close()

	return new(net.Dialer).DialContext(ctx, "unix", socketPath(dir))
}

// socketPath returns a short path to the socket that goes through the file descriptor of its directory. The real path
// may be too long, because Linux limits socket paths to 107 bytes.
func socketPath(dir *os.File) string { return fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), socketName) }
