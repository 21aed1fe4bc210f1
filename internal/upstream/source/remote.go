package source

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http/httptrace"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/go-git/go-git/v5/plumbing/transport"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/stall"
)

// responseTimeout is how long a remote repository may take to send its first byte. Tests extend it.
var responseTimeout = 5 * time.Second

// stallTimeout is how long a transfer may make no progress if the caller has a fallback. Tests change it.
var stallTimeout = 30 * time.Second

// silenceLimit returns how long a transfer may make no progress.
func (s GitSpec) silenceLimit() time.Duration {
	if s.Required {
		return 4 * stallTimeout
	}
	return stallTimeout
}

// watchTransfer is like [stall.Watch], but also counts it as progress when the files below dir grow. This works for
// go-git and the git program, and for all their protocols. dir is empty if the transfer writes no files.
func watchTransfer(ctx context.Context, limit time.Duration, dir string) (context.Context, *stall.Watchdog) {
	ctx, watchdog := stall.Watch(ctx, limit)
	go func() {
		var previous int64
		for tick := time.Tick(limit / 30); ctx.Err() == nil; <-tick {
			if size := totalSize(dir); size != previous {
				previous = size
				watchdog.Reset()
			}
		}
	}()
	return ctx, watchdog
}

// totalSize returns the size in bytes of the files below dir. It ignores errors, because git renames files meanwhile.
func totalSize(dir string) (size int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			size += info.Size()
		}
		return nil
	})
	return size
}

// UnreachableError reports that neither go-git nor the git program could fetch from a repository. A missing or moved
// tag is reported with a different error.
type UnreachableError struct {
	// Reason contains no credentials.
	Reason string
}

// Error implements error.
func (e *UnreachableError) Error() string { return e.Reason }

// errSilent means that a repository neither answered nor refused the connection.
var errSilent = errors.New("did not respond")

// errLocal means that go-git was not tried, because the repository is a local directory. For a local repository, go-git
// would itself run the git program, and would wait forever for that process after an error such as a full disk.
var errLocal = errors.New("the repository is local")

func isLocal(address string) bool {
	endpoint, err := transport.NewEndpoint(address)
	return err == nil && endpoint.Protocol == "file"
}

// stopTimeout is how long a canceled call of go-git may take to stop writing files.
const stopTimeout = time.Second

// interruptible returns the result of call, or abandons it soon after ctx is done. go-git ignores its context at times,
// such as during an SSH handshake.
func interruptible[T any](ctx context.Context, call func() (T, error)) (T, error) {
	var result, zero T
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		result, err = call()
	}()

	select {
	case <-done:
		return result, err
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-time.After(stopTimeout):
	}
	return zero, ctx.Err()
}

// rewriteURL applies the user's url.<base>.insteadOf settings, if git is installed.
func rewriteURL(ctx context.Context, address string) string {
	if Redacted(address) != address {
		return address // credentials do not belong on a command line
	}
	args := []string{"ls-remote", "--get-url", "--", address}
	result, err := toolchain.Run(ctx, toolchain.Command{Path: "git", Args: args, Dir: "/"})
	if err != nil {
		return address
	}
	return strings.TrimSpace(string(result.Stdout))
}

// awaitResponse returns [errSilent] if a remote repository stays silent, as behind a firewall that
// drops packets. Any other failure is left for the clone to report.
func awaitResponse(ctx context.Context, address string) error {
	endpoint, _ := transport.NewEndpoint(address)
	if endpoint == nil {
		return nil
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	responded := make(chan struct{})
	respond := sync.OnceFunc(func() { close(responded) })
	go func() {
		defer respond()
		traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotFirstResponseByte: respond})
		_, _ = listWithLibrary(traced, address)
	}()

	select {
	case <-responded:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(responseTimeout):
		return fmt.Errorf("%s %w within %s", endpoint.Host, errSilent, responseTimeout)
	}
}

// briefError shortens an error of go-git to one line without credentials.
func briefError(err error, address string) error {
	if errors.Is(err, errLocal) || errors.Is(err, stall.ErrStalled) {
		return err
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return errors.New("cannot resolve " + dns.Name)
	}
	line, _, _ := strings.Cut(redact(err.Error(), address), "\n")
	return errors.New(line)
}
