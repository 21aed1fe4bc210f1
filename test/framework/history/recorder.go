package history

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
)

// Recorder appends events to a zstd-compressed JSON Lines file and retains them in memory. It is safe for concurrent
// use.
type Recorder struct {
	start time.Time
	mu    sync.Mutex
	file  *os.File
	zip   *zstd.Encoder
	buf   *bufio.Writer
	err   error
	all   History
}

// NewRecorder creates or truncates path and starts the run's clock.
func NewRecorder(path string) (*Recorder, error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, fmt.Errorf("create history: %w", err)
	}
	z, err := zstd.NewWriter(f, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("compress history: %w", err), f.Close())
	}
	return &Recorder{start: time.Now(), file: f, zip: z, buf: bufio.NewWriter(z)}, nil
}

// Now returns milliseconds since the run began, from the monotonic clock, rounded to 0.1 ms.
func (r *Recorder) Now() float64 { return r.At(time.Now()) }

// At returns t as milliseconds since the run began.
func (r *Recorder) At(t time.Time) float64 {
	return float64(t.Sub(r.start).Round(100*time.Microsecond)) / float64(time.Millisecond)
}

// Record timestamps and appends e, and returns the timestamp. Write errors are deferred to Close.
func (r *Recorder) Record(e Event) float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	e.At = r.Now()
	r.all = append(r.all, e)
	line, err := json.Marshal(e)
	if err == nil {
		_, err = r.buf.Write(append(line, '\n'))
	}
	if err != nil && r.err == nil {
		r.err = fmt.Errorf("write history: %w", err)
	}
	return e.At
}

// Mark records a Mark event and returns its timestamp.
func (r *Recorder) Mark(name string, value int64, text string) float64 {
	return r.Record(Event{Mark: &Mark{Name: name, Value: value, Text: text}})
}

// History returns the events so far. The caller must not modify them.
func (r *Recorder) History() History {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.all[:len(r.all):len(r.all)]
}

// Close flushes and closes the file, and reports any earlier write error.
func (r *Recorder) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return errors.Join(r.err, r.buf.Flush(), r.zip.Close(), r.file.Sync(), r.file.Close())
}
