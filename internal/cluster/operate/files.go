package operate

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// FileChange is a new content for the observer.ids file of every node.
type FileChange struct {
	// Content is a comma-separated list of broker IDs, and may be empty.
	Content string `json:"content"`
	// ControllersFirst is set if a broker leaves the list. A KRaft controller that still lists it would keep it out of
	// the ISRs. Otherwise, the brokers come first.
	ControllersFirst bool `json:"controllersFirst"`
	// Unreachable lists the brokers that are offline or do not respond. They need the file before they start again.
	Unreachable []int32 `json:"unreachable,omitempty"`
}

// FileChangeOf returns the part of the updates that goes to the files, or nil.
func FileChangeOf(s *kafka.Snapshot, updates kafka.ConfigUpdates) *FileChange {
	list, found := updates.File()
	if !found {
		return nil
	}
	return &FileChange{
		Content:          *updates[kafka.FileKey],
		ControllersFirst: !lo.Every(list.IDs, s.Observers.ListOf(kafka.ClusterDefault).Value.IDs),
		Unreachable:      s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive || b.Unresponsive }),
	}
}

// A Distributor writes the observer.ids file on the nodes.
type Distributor func(context.Context, FileChange) error

// Program returns the distributor that runs the operator's program, and kills it after the timeout. The arguments are
// the content, and "controllers-first" or "brokers-first". A missing program is an [errkind.Invalid] error.
func Program(name string, timeout time.Duration) (Distributor, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		return nil, errkind.Invalid.Errorf("--distribute: %w; specify an executable file, without arguments", err)
	}

	return func(parent context.Context, c FileChange) error {
		ctx, cancel := context.WithTimeout(parent, timeout)
		defer cancel()
		order := "brokers-first"
		if c.ControllersFirst {
			order = "controllers-first"
		}
		cmd := exec.CommandContext(ctx, path, c.Content, order)

		// Kill its children too. One that continued could overwrite a later list.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
		cmd.WaitDelay = time.Second

		output, err := cmd.CombinedOutput()
		switch {
		case cmd.ProcessState != nil && cmd.ProcessState.Success():
			return nil
		case errors.Is(ctx.Err(), context.DeadlineExceeded):
			err = fmt.Errorf("it was killed, because it did not finish in time (%s)", timeout)
		case parent.Err() != nil:
			err = Interruption(parent.Err())
		}
		if lines := strings.Split(strings.TrimSpace(string(output)), "\n"); lines[0] != "" {
			err = fmt.Errorf("%w: %s", err, textutil.Sanitize(strings.Join(lines[max(0, len(lines)-3):], "; ")))
		}
		return fmt.Errorf("%s has failed, so the nodes may have different lists: %w", name, err)
	}, nil
}

// Files is the [safety.Store] for updates that may include [kafka.FileKey].
type Files struct {
	// Cluster stores all other keys.
	Cluster    safety.Store
	Snapshot   *kafka.Snapshot
	Distribute Distributor
}

// UpdateObservers applies the updates, without waiting for the brokers to confirm them.
func (f Files) UpdateObservers(ctx context.Context, updates kafka.ConfigUpdates) error {
	change := FileChangeOf(f.Snapshot, updates)
	if err := f.Cluster.UpdateObservers(ctx, updates.Defaults()); err != nil || change == nil {
		return err
	}
	return f.Distribute(ctx, *change)
}
