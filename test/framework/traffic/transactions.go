package traffic

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"sync"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework/history"
)

// A transaction writes perTransaction records to each partition. One in abortEvery is aborted.
const (
	perTransaction = 20
	abortEvery     = 3
)

// Transactions is a running transactional producer.
type Transactions struct {
	opt    Options
	rec    *history.Recorder
	client *kgo.Client
	stop   context.CancelFunc
	done   chan struct{}
	err    error
}

// StartTransactions starts a producer that commits two transactions and aborts the third, until
// Stop. Every record's outcome is that of its transaction.
func StartTransactions(ctx context.Context, addrs []string, opt Options, rec *history.Recorder) (*Transactions, error) {
	t, err := newTransactions(addrs, opt, rec)
	if err != nil {
		return nil, err
	}
	ctx, t.stop = context.WithCancel(ctx)
	go t.run(ctx)
	return t, nil
}

// LeaveOpen writes a transaction without ending it, simulating a crashed client.
func LeaveOpen(ctx context.Context, addrs []string, opt Options, rec *history.Recorder) error {
	t, err := newTransactions(addrs, opt, rec)
	if err != nil {
		return err
	}
	defer t.client.Close()
	ops, err := t.write(ctx, 0)
	for _, op := range ops {
		op.Outcome = history.Aborted // the next producer with this transactional ID aborts it
		rec.Record(history.Event{Op: &op})
	}
	return err
}

func newTransactions(addrs []string, opt Options, rec *history.Recorder) (*Transactions, error) {
	opt.Dial = refusalsAsTimeouts(opt.Dial)
	client, err := kgo.NewClient(append(producerOpts(addrs, opt),
		kgo.TransactionalID(opt.ID),
		kgo.TransactionTimeout(opt.Timeout),
		// As with the Java client, only the timeout ends the wait for a new coordinator.
		kgo.RequestRetries(math.MaxInt32),
		kgo.RetryTimeout(opt.Timeout),
	)...)
	if err != nil {
		return nil, fmt.Errorf("transactional producer %s: %w", opt.Name, err)
	}
	return &Transactions{opt: opt, rec: rec, client: client, done: make(chan struct{})}, nil
}

// refusalsAsTimeouts reports refused connections as timeouts, so that kgo retries them. Otherwise kgo abandons a commit
// as soon as two consecutive coordinator lookups go to a dead broker. If dial is nil, the default dialer is used.
func refusalsAsTimeouts(dial DialFunc) DialFunc {
	if dial == nil {
		dial = (&net.Dialer{Timeout: dialTimeout}).DialContext
	}

	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return nil, &net.OpError{Op: "dial", Net: network, Err: os.ErrDeadlineExceeded}
		}
		return conn, err
	}
}

// Stop finishes the current transaction and returns the error that stopped the producer early, if any.
func (t *Transactions) Stop() error {
	t.stop()
	<-t.done
	t.client.Close()
	return t.err
}

func (t *Transactions) run(ctx context.Context) {
	defer close(t.done)
	for n := 0; ctx.Err() == nil; n++ {
		// Stopping the producer must not leave a transaction open.
		t.err = t.runTransaction(context.WithoutCancel(ctx), n)
		if t.err != nil {
			return
		}
	}
}

// runTransaction writes transaction n and commits or aborts it.
func (t *Transactions) runTransaction(ctx context.Context, n int) error {
	ops, failed := t.write(ctx, n)
	how := kgo.TryCommit
	if failed != nil || n%abortEvery == abortEvery-1 {
		how = kgo.TryAbort
	}
	err := t.client.EndTransaction(ctx, how)
	end := t.rec.Now()
	for _, op := range ops {
		op.End = end
		op.Outcome = transactionOutcome(op.Outcome, how, err)
		if err != nil && op.Err == "" {
			op.Err = err.Error()
		}
		t.rec.Record(history.Event{Op: &op})
	}
	return err
}

// write begins a transaction and produces its records.
func (t *Transactions) write(ctx context.Context, n int) (ops []history.Op, failed error) {
	if err := t.client.BeginTransaction(); err != nil {
		return nil, fmt.Errorf("begin transaction: %w", err)
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for i := range perTransaction {
		for partition := range t.opt.Partitions {
			op := t.opt.newOp(partition, int64(n*perTransaction+i), t.rec.Now())
			wg.Add(1)
			t.client.Produce(ctx, t.opt.newRecord(op), func(r *kgo.Record, err error) {
				defer wg.Done()
				mu.Lock()
				defer mu.Unlock()
				complete(&op, r, err, t.rec.Now())
				failed = errors.Join(failed, err)
				ops = append(ops, op)
			})
		}
	}
	wg.Wait()
	return ops, failed
}

// transactionOutcome combines a record's produce outcome with the result of EndTransaction.
func transactionOutcome(outcome string, how kgo.TransactionEndTry, err error) string {
	switch {
	case outcome == history.Failed:
		return history.Failed
	case err != nil:
		return history.Unknown
	case how == kgo.TryAbort:
		return history.Aborted // whether or not the record itself arrived
	}
	return outcome
}
