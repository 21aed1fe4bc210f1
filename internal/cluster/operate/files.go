package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// FileChange is a new content for the observer.ids file of every node.
type FileChange struct {
	// Content is a comma-separated list of broker IDs, and may be empty.
	Content string `json:"content"`
	// Unreachable lists the brokers that are offline or do not respond. They need the file before they start again.
	Unreachable []int32 `json:"unreachable,omitempty"`
}

// FileChangeOf returns the part of the updates that goes to the files, or nil.
func FileChangeOf(s *kafka.Snapshot, updates kafka.ConfigUpdates) *FileChange {
	content := updates[kafka.FileKey]
	if content == nil {
		return nil
	}
	return &FileChange{
		Content:     *content,
		Unreachable: s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive || b.Unresponsive }),
	}
}

// A Distributor writes a [FileChange.Content] to the observer.ids file of every node, and returns what it has printed.
// It fails if it may have missed a node. The error then includes the output.
type Distributor func(ctx context.Context, content string) (output string, err error)

// ErrDistribution is wrapped by the errors of a [Program].
var ErrDistribution = errors.New("the list may not have reached every node")

// Program returns the distributor that runs the operator's program, and kills it after the timeout. The only argument
// is the content. A missing program is an [errkind.Invalid] error.
func Program(name string, timeout time.Duration) (Distributor, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		return nil, errkind.Invalid.Errorf("--distribute: %w; specify an executable file, without arguments", err)
	}

	return func(parent context.Context, content string) (string, error) {
		ctx, cancel := context.WithTimeout(parent, timeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, path, content)

		// Kill its children too. One that continued could overwrite a later list.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
		cmd.WaitDelay = time.Second

		printed, err := cmd.CombinedOutput()
		output := lastLines(string(printed))
		switch {
		case cmd.ProcessState != nil && cmd.ProcessState.Success():
			return output, nil
		case errors.Is(ctx.Err(), context.DeadlineExceeded):
			err = fmt.Errorf("it was killed, because it did not finish in time (%s)", timeout)
		case parent.Err() != nil:
			err = Interruption(parent.Err())
		}
		if output != "" {
			err = fmt.Errorf("%w: %s", err, strings.ReplaceAll(output, "\n", "; "))
		}
		return output, fmt.Errorf("%w, because %s has failed: %w", ErrDistribution, name, err)
	}, nil
}

// lastLines returns the end of a program's output, without empty lines and control characters.
func lastLines(output string) string {
	const most = 40
	lines := strings.FieldsFunc(output, func(r rune) bool { return r == '\n' || r == '\r' })
	lines = lines[max(0, len(lines)-most):]
	for i, line := range lines {
		lines[i] = textutil.Sanitize(line)
	}
	return strings.Join(lines, "\n")
}

// ApplyTime is how long a node may take to apply a new observer.ids file. It removes a broker from its list only after
// eight reads, 300 ms apart; see ObserverIds.java.
const ApplyTime = 5 * time.Second

// Files is the [safety.Store] for updates that may include [kafka.FileKey].
type Files struct {
	Client *kafka.Client
	// Distribute is nil if the operator writes the files.
	Distribute Distributor
	// Timeout is how long the brokers may take to report a new list.
	Timeout time.Duration
	// Out receives the distributor's output, or else the request to write the files.
	Out io.Writer
}

// UpdateObservers applies the updates. If they change the files, it waits until the running brokers report the list.
func (f Files) UpdateObservers(ctx context.Context, updates kafka.ConfigUpdates) error {
	list, changesFiles := updates.File()
	if err := f.Client.UpdateObservers(ctx, updates.Defaults()); err != nil || !changesFiles {
		return err
	}
	if f.Distribute == nil {
		fmt.Fprintf(f.Out, "Write the files now. This command waits for up to %s.\n", f.Timeout)
	} else {
		output, err := f.Distribute(ctx, *updates[kafka.FileKey])
		if err != nil {
			return err
		}
		if output != "" {
			fmt.Fprintln(f.Out, output)
		}
	}

	deadline := time.Now().Add(f.Timeout)
	return safety.Poll(ctx, func() (bool, error) {
		isLast := time.Now().After(deadline)
		s, err := f.Client.Snapshot(ctx)
		if err != nil || s.Observers.Reflects(kafka.FileUpdates(list)) {
			return true, err
		}
		if isLast {
			reports := slices.Concat(s.Observers.DescribeFileProblems(), s.Observers.DescribeFiles(), s.Missing)
			return false, fmt.Errorf("timed out after %s waiting for the brokers to report the new list. %s", f.Timeout,
				strings.TrimSuffix(strings.Join(reports, " "), "."))
		}
		return false, nil
	})
}
