// Package stall cancels transfers that make no progress. Unlike a deadline, it lets a slow transfer take as long as it
// needs.
package stall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"
)

// ErrStalled is wrapped by the error of a transfer that was canceled because it made no progress.
var ErrStalled = errors.New("no data was transferred")

// A Watchdog cancels a context unless it is reset regularly. It is safe for concurrent use.
type Watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
	limit  time.Duration
	// disarmed is set by Disarm.
	disarmed atomic.Bool
}

// Watch returns a context that is canceled once limit has passed without a call of [Watchdog.Reset]. The caller must
// call [Watchdog.Stop].
func Watch(parent context.Context, limit time.Duration) (context.Context, *Watchdog) {
	ctx, cancel := context.WithCancelCause(parent)
	w := &Watchdog{ctx: ctx, cancel: cancel, limit: limit}
	w.timer = time.AfterFunc(limit, func() {
		if !w.disarmed.Load() {
			cancel(fmt.Errorf("%w for %s", ErrStalled, limit))
		}
	})
	return ctx, w
}

// Disarm keeps the watchdog from expiring, without canceling its context.
func (w *Watchdog) Disarm() { w.disarmed.Store(true) }

// Reset records that the transfer has made progress.
func (w *Watchdog) Reset() { w.timer.Reset(w.limit) }

// Write counts output, such as a server's messages, as progress. It discards p, and never fails.
func (w *Watchdog) Write(p []byte) (int, error) {
	w.Reset()
	return len(p), nil
}

// Stop releases the watchdog, and cancels its context.
func (w *Watchdog) Stop() {
	w.timer.Stop()
	w.cancel(nil)
}

// Explain returns an error that wraps [ErrStalled] if err is not nil and the watchdog has expired. Otherwise it returns
// err.
func (w *Watchdog) Explain(err error) error {
	if cause := context.Cause(w.ctx); err != nil && errors.Is(cause, ErrStalled) {
		return cause
	}
	return err
}

// Transport is an [http.RoundTripper] that fails with [ErrStalled] if the server neither accepts nor sends any data for
// the duration Limit. The time that the caller spends between two reads of a response does not count.
type Transport struct {
	Base  http.RoundTripper
	Limit time.Duration
}

// RoundTrip implements [http.RoundTripper].
func (t Transport) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx, watchdog := Watch(request.Context(), t.Limit)
	request = request.WithContext(ctx)
	if request.Body != nil && request.Body != http.NoBody {
		request.Body = requestBody{ReadCloser: request.Body, watchdog: watchdog}
	}

	response, err := t.Base.RoundTrip(request)
	if err != nil {
		watchdog.Stop()
		return nil, watchdog.Explain(err)
	}
	watchdog.timer.Stop()
	response.Body = responseBody{ReadCloser: response.Body, watchdog: watchdog}
	return response, nil
}

type requestBody struct {
	io.ReadCloser
	watchdog *Watchdog
}

func (b requestBody) Read(p []byte) (int, error) {
	defer b.watchdog.Reset()
	return b.ReadCloser.Read(p)
}

type responseBody struct {
	io.ReadCloser
	watchdog *Watchdog
}

func (b responseBody) Read(p []byte) (int, error) {
	b.watchdog.Reset()
	defer b.watchdog.timer.Stop()
	n, err := b.ReadCloser.Read(p)
	return n, b.watchdog.Explain(err)
}

func (b responseBody) Close() error {
	defer b.watchdog.Stop()
	return b.ReadCloser.Close()
}
