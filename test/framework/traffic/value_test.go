package traffic

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework/history"
)

func TestValueRoundTrip(t *testing.T) {
	v := encode("load", 4711, 300)
	require.Len(t, v, 300)
	producer, seq, err := decode(v)
	require.NoError(t, err)
	require.Equal(t, "load", producer)
	require.Equal(t, int64(4711), seq)

	_, _, err = decode([]byte("somebody else's record"))
	require.Error(t, err)
	_, _, err = decode(nil)
	require.Error(t, err)
}

// extend(runs, offset, producer, seq) adds a record to the last run if it has the same producer and the next offset and
// sequence number. Otherwise, it starts a new run.
func TestExtendMergesAdjacentRecords(t *testing.T) {
	var runs []history.Run
	runs = extend(runs, 0, "a", 0)
	runs = extend(runs, 1, "a", 1)
	runs = extend(runs, 2, "b", 0)
	runs = extend(runs, 3, "a", 2)
	runs = extend(runs, 5, "a", 3) // offset 4 is a transaction marker
	runs = extend(runs, 6, "a", 5) // sequence number 4 is missing
	require.Equal(t, []history.Run{
		{Offset: 0, Producer: "a", Seq: 0, N: 2}, {Offset: 2, Producer: "b", Seq: 0, N: 1},
		{Offset: 3, Producer: "a", Seq: 2, N: 1},
		{Offset: 5, Producer: "a", Seq: 3, N: 1}, {Offset: 6, Producer: "a", Seq: 5, N: 1},
	}, runs)
}

func TestProduceOutcome(t *testing.T) {
	require.Equal(t, history.Acked, outcome(nil))
	require.Equal(t, history.Failed, outcome(kerr.MessageTooLarge))
	require.Equal(t, history.Unknown, outcome(kerr.NotEnoughReplicasAfterAppend), "the record may be in the log")
	require.Equal(t, history.Unknown, outcome(errors.New("connection closed")))
}

// The arguments are the outcome of the write, whether the producer tried to commit or abort, and the resulting error.
func TestTransactionOutcome(t *testing.T) {
	lost := errors.New("connection closed")
	require.Equal(t, history.Acked, transactionOutcome(history.Acked, kgo.TryCommit, nil))
	require.Equal(t, history.Aborted, transactionOutcome(history.Acked, kgo.TryAbort, nil))
	require.Equal(t, history.Aborted, transactionOutcome(history.Unknown, kgo.TryAbort, nil))
	require.Equal(t, history.Unknown, transactionOutcome(history.Acked, kgo.TryCommit, lost),
		"the commit may have happened")
	require.Equal(t, history.Unknown, transactionOutcome(history.Acked, kgo.TryAbort, lost),
		"the outcome is unknown if the abort request fails")
	require.Equal(t, history.Failed, transactionOutcome(history.Failed, kgo.TryCommit, lost))
}
