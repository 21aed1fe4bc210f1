package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/safety"
)

// Outdated is a transactional ID whose coordinator has lost records, and may be behind its producer in two ways:
//
//   - The coordinator may have lost the end of a transaction, and still considers it ongoing. The producer may be in a
//     later transaction by now. The producer's commit would succeed, but would apply to the earlier transaction.
//   - Data partitions have seen higher producer epochs than the coordinator knows. A restarted producer would get an
//     old epoch, so the partitions would reject its records. They would also reject the markers that abort its
//     transaction, which makes the transactional ID unusable; see [Open.Stuck].
type Outdated struct {
	// PartitionID is the coordinator's partition of [StateTopic].
	kafka.PartitionID
	TransactionalID string

	broker    int32
	timeoutMs int32
	// epoch is the producer epoch that the coordinator must reach, or 0 if it only has to abort the open transaction.
	epoch int16
	// aborts are partitions that the coordinator must write abort markers to; see [Search.FindPublishers].
	aborts []kafka.PartitionID
	// producer is the producer ID and epoch that the coordinator knows.
	producer incarnation
}

type incarnation struct {
	id    int64
	epoch int16
}

// FindOutdated returns the outdated transactional IDs, given the result of [Search.Find]. It reads only the partitions
// of [StateTopic] that have lost records, and for which [Search.Source] returns a broker.
func (s Search) FindOutdated(ctx context.Context, open []Open) ([]Outdated, error) {
	epochs := map[int64]int16{}
	stuck := map[string]bool{}
	for _, o := range open {
		stuck[o.Stuck] = true
		if o.forgottenEpoch {
			epochs[o.ProducerID] = max(epochs[o.ProducerID], o.markerEpoch())
		}
	}

	return s.findIDs(ctx, s.isTruncated, func(t *Outdated, state lastState) bool {
		if !stuck[t.TransactionalID] && epochs[state.ProducerID] > state.ProducerEpoch {
			t.epoch = epochs[state.ProducerID]
		}
		return state.interrupted || t.epoch > 0
	})
}

// findIDs searches [StateTopic] for transactional IDs. The first function selects the partitions to read. The second
// function selects the IDs to return, and may fill in further fields of the [Outdated] that it receives.
func (s Search) findIDs(
	ctx context.Context, reads func(kafka.PartitionID) bool, match func(*Outdated, lastState) bool,
) ([]Outdated, error) {
	var found []Outdated
	for _, id := range s.coordinators() {
		if !reads(id) || s.Source(id) == kafka.None {
			continue
		}

		states, err := s.lastStates(ctx, id)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", id, err)
		}

		for _, name := range slices.Sorted(maps.Keys(states)) {
			t := Outdated{
				PartitionID:     id,
				TransactionalID: name,
				broker:          s.Source(id),
				timeoutMs:       states[name].TimeoutMillis,
			}
			if match(&t, states[name]) {
				found = append(found, t)
			}
		}
	}
	return found, nil
}

type lastState struct {
	kmsg.TxnMetadataValue
	// interrupted is set if the transaction began before the coordinator lost records, and is still ongoing.
	interrupted bool
}

// lastStates returns the latest state of each transactional ID in one partition of [StateTopic].
func (s Search) lastStates(ctx context.Context, id kafka.PartitionID) (map[string]lastState, error) {
	truncatedAt, _ := s.TruncationOffset(id)
	states := map[string]lastState{}
	return states, s.read(ctx, id, 0, func(b recordbatch.Batch) error {
		return eachState(b, func(r recordbatch.Record, name string, state *kmsg.TxnMetadataValue) {
			if state == nil {
				delete(states, name)
				return
			}
			ongoing := state.State == kmsg.TransactionStateOngoing
			interrupted := ongoing && (r.Offset < truncatedAt || states[name].interrupted)
			states[name] = lastState{TxnMetadataValue: *state, interrupted: interrupted}
		})
	})
}

// abortTimeout is how long [Fence] waits for abort markers. It is short, because a partition can reject writes
// indefinitely.
const abortTimeout = 3 * time.Second

// Fence fences producers: it makes their coordinators abort the open transactions and catch up with the producer
// epochs. The coordinators must be elected already. Fence waits up to a minute for them to load their state.
//
// It needs WRITE on the transactional IDs and on the topics that get abort markers. It returns the IDs for which that
// permission is missing, and the number of IDs that could not be fenced because a transaction did not end in time.
func Fence(ctx context.Context, client *kafka.Client, pending []Outdated) (denied []string, behind int, err error) {
	abortingSince := map[string]time.Time{}
	err = safety.Await(ctx, func() (string, error) {
		results := make([]error, len(pending))
		var g errgroup.Group
		g.SetLimit(parallelism)
		for i, t := range pending {
			g.Go(func() error {
				results[i] = t.fence(ctx, client)
				return nil
			})
		}
		_ = g.Wait() // the errors are in results

		var again []Outdated
		for i, t := range pending {
			id := t.TransactionalID
			aborting := errors.Is(results[i], kerr.ConcurrentTransactions)
			if aborting {
				abortingSince[id] = cmp.Or(abortingSince[id], time.Now())
			}

			switch err := results[i]; {
			case err == nil:
			case errors.Is(err, kerr.TransactionalIDAuthorizationFailed), errors.Is(err, kerr.TopicAuthorizationFailed):
				denied = append(denied, id)
			case aborting && time.Since(abortingSince[id]) >= abortTimeout:
				behind++
			case aborting || kerr.IsRetriable(err):
				again = append(again, t)
			default:
				return "", fmt.Errorf("fence the producer of %q: %w", id, err)
			}
		}

		pending = again
		if len(pending) > 0 {
			return fmt.Sprintf("the coordinator of %q to fence its producer", pending[0].TransactionalID), nil
		}
		return "", nil
	})
	return denied, behind, err
}

// fence aborts the producer's transaction, and raises the coordinator's producer epoch to t.epoch.
func (t Outdated) fence(ctx context.Context, client *kafka.Client) error {
	if len(t.aborts) > 0 {
		if err := t.addAborts(ctx, client); err != nil {
			return err
		}
		t.epoch = 0
	}

	_, err := t.catchUp(ctx, client)
	if t.epoch == 0 && errors.Is(err, kerr.ConcurrentTransactions) { // the abort is under way
		return nil
	}
	return err
}

// catchUp sends InitProducerId, as a restarted producer would, until the producer epoch has reached t.epoch. It returns
// the last producer ID and epoch that the coordinator handed out.
func (t Outdated) catchUp(ctx context.Context, client *kafka.Client) (incarnation, error) {
	for previous := int16(-1); ; {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID = &t.TransactionalID
		req.TransactionTimeoutMillis = t.timeoutMs
		answer, err := client.Ask(ctx, t.broker, req)
		if err != nil {
			return incarnation{}, err
		}

		resp := answer.(*kmsg.InitProducerIDResponse)
		err = kerr.ErrorForCode(resp.ErrorCode)
		// Also stop if the epoch has decreased. When the epoch overflows, the coordinator assigns a new producer ID with
		// epoch 0.
		if err != nil || resp.ProducerEpoch >= t.epoch || resp.ProducerEpoch < previous {
			return incarnation{id: resp.ProducerID, epoch: resp.ProducerEpoch}, err
		}
		previous = resp.ProducerEpoch
	}
}
