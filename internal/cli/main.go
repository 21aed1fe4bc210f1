package cli

import (
	"cmp"
	"context"
	"os"
	"os/signal"
	"syscall"

	"observer-patch/internal/textutil"
)

// Main calls run with the arguments, streams and signals of the process, and returns the
// exit code. An empty version is reported as "devel".
func Main(run func(context.Context, *Env, []string) int, version string) int {
	ctx, stop := signal.NotifyContext(context.Background(), stopSignals()...)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal terminates the process immediately
	env := &Env{Out: os.Stdout, Err: os.Stderr, Version: cmp.Or(version, "devel")}
	env.Width = textutil.Width(os.Stdout)
	return run(ctx, env, os.Args[1:])
}

// stopSignals returns the signals on which a command cleans up and exits.
func stopSignals() []os.Signal {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // under nohup, SIGHUP must stay ignored
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}
