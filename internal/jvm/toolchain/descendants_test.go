package toolchain

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/tier"
)

// daemon returns a shell command that starts a daemon in a new session, and the path of a file that receives the
// process IDs. The argument "keep" holds the daemon's I/O redirections. The argument "then" is what the shell runs
// next.
func daemon(t *testing.T, keep, then string) (Command, string) {
	t.Helper()
	pids := filepath.Join(t.TempDir(), "pids")
	c := sh(
		`setsid sh -c 'trap "" TERM; echo $$ $PPID > "$1.new"; mv "$1.new" "$1"; while :; do sleep 1; done' sh "$1" `+keep+` &
while [ ! -f "$1" ]; do sleep 0.01; done; `+then, pids)
	c.Descendants = true
	return c, pids
}

// apart detaches the daemon from the command's standard streams.
const apart = "</dev/null >/dev/null 2>&1"

func TestRunKillsDaemon(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	tests := []struct {
		name   string
		keep   string
		then   string
		cancel bool
	}{
		{name: "canceled", keep: apart, then: "while :; do sleep 1; done", cancel: true},
		{name: "the command exits", keep: apart, then: "exit 0", cancel: false},
		{name: "the command exits while the daemon holds its output open", keep: "", then: "exit 0", cancel: false},
		{name: "failed", keep: apart, then: "exit 3", cancel: false},
		{
			name:   "the command is canceled while the daemon holds its output open",
			keep:   "",
			then:   "while :; do sleep 1; done",
			cancel: true,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			command, pids := daemon(t, test.keep, test.then)
			ctx, cancel := context.WithCancel(context.Background())
			defer cancel()
			ended := runInBackground(ctx, command)
			awaitFile(t, pids)
			if test.cancel {
				cancel()
			}
			err := <-ended
			switch {
			case test.cancel:
				require.ErrorIs(t, err, context.Canceled)
			case test.then == "exit 3":
				var f *ExitError
				require.ErrorAs(t, err, &f)
			default:
				require.NoError(t, err)
			}
			requireGone(t, pids)
		})
	}
}

// Without Command.Descendants, the daemon survives. This shows that TestRunKillsDaemon depends on that option.
func TestDaemonEscapesProcessGroup(t *testing.T) {
	command, pids := daemon(t, apart, "exit 0")
	command.Descendants = false
	children := newDescendants()
	command.Env = append(os.Environ(), children.variable())
	_, err := Run(context.Background(), command)
	require.NoError(t, err)
	assert.NotEmpty(t, children.list())
	require.NoError(t, children.end())
	requireGone(t, pids)
}
