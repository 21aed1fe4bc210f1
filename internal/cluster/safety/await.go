package safety

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

const (
	// settleTimeout is how long the controller and the live brokers may take to apply a change.
	settleTimeout = time.Minute
	// PollInterval is the shortest pause between two polls.
	PollInterval = 100 * time.Millisecond
	// pollBackoff is the pause of [Poll], as a multiple of the last poll's duration.
	pollBackoff = 4
)

// ErrTimeout is wrapped by the error that [Await] returns when it times out.
var ErrTimeout = errors.New("timed out")

// ErrInProgress makes [Await] continue, and extends its timeout to half an hour. It is for slow work that a broker has
// confirmed, such as loading a coordinator's log.
var ErrInProgress = errors.New("in progress")

// Await calls the given function repeatedly until it returns "" or an error. Any other result describes what is still
// being waited for, and is included in the error if Await times out after a minute.
func Await(ctx context.Context, pending func() (string, error)) error {
	start, timeout := time.Now(), settleTimeout
	for {
		what, err := pending()
		if errors.Is(err, ErrInProgress) {
			timeout = 30 * time.Minute
		} else if what == "" || err != nil {
			return err
		}
		if time.Since(start) > timeout {
			return fmt.Errorf("%w after %s waiting for %s", ErrTimeout, timeout, what)
		}

		if !kafka.Pause(ctx, max(PollInterval, (time.Since(start)-settleTimeout)/100)) {
			return ctx.Err()
		}
	}
}

// Poll is like [Await], for a wait that only ctx limits. It polls a large cluster less often.
func Poll(ctx context.Context, check func() (done bool, err error)) error {
	for {
		start := time.Now()
		if done, err := check(); err != nil {
			return cmp.Or(ctx.Err(), err)
		} else if done {
			return nil
		}
		if !kafka.Pause(ctx, max(PollInterval, pollBackoff*time.Since(start))) {
			return ctx.Err()
		}
	}
}

// AwaitConfig waits until all responsive brokers have applied the updates, and returns the last snapshot that it read.
// It does not wait for unpatched brokers, because they do not report the values of observer settings.
func AwaitConfig(ctx context.Context, client *kafka.Client, updates kafka.ConfigUpdates) (*kafka.Snapshot, error) {
	var s *kafka.Snapshot
	err := Await(ctx, func() (_ string, err error) {
		if s, err = client.Snapshot(ctx); err != nil {
			return "", err
		}
		applied := s.Observers.Reflects(updates)
		behind := func(b kafka.Broker) bool { return b.Alive && !b.Unpatched && (b.Outdated || !applied) }
		if slices.ContainsFunc(s.Brokers, behind) {
			return "the brokers to apply the observer configuration", nil
		}
		return "", nil
	})
	return s, err
}

// AwaitWrites waits for up to a minute until the partitions accept writes. It returns the last snapshot, and the number
// of them that still do not, for example because a replica has much to copy.
func AwaitWrites(
	ctx context.Context, client *kafka.Client, partitions []kafka.PartitionID,
) (s *kafka.Snapshot, failing int, err error) {
	err = Await(ctx, func() (_ string, err error) {
		if s, err = client.Snapshot(ctx); err != nil {
			return "", err
		}
		isFailing := func(id kafka.PartitionID) bool { return !health.IsWritable(s, id) && s.Topic(id.Topic) != nil }
		failing = lo.CountBy(partitions, isFailing)
		if failing == 0 {
			return "", nil
		}
		return "the ISRs", nil
	})
	if errors.Is(err, ErrTimeout) {
		err = nil
	}
	return s, failing, err
}
