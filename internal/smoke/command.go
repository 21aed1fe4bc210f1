package smoke

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/textutil"
)

// DefaultCommand is what an image runs if it is given no arguments.
type DefaultCommand struct {
	// Line is the entry point, followed by the default arguments.
	Line []string `json:"line"`
	// NotTested says why the command was not run. If it is empty, the command has passed.
	NotTested string `json:"notTested,omitempty"`
}

// String returns the command as it is typed in a shell.
func (c DefaultCommand) String() string {
	return strings.Join(lo.Map(c.Line, func(word string, _ int) string { return textutil.ShellQuote(word) }), " ")
}

// interactive lists the programs that images inherit from their bases as default commands.
var interactive = []string{"sh", "bash", "jshell"}

// checkCommand shows that the image's default command starts a patched broker whose codecs work.
func (r *runtime) checkCommand(ctx context.Context) (*DefaultCommand, error) {
	l := r.image
	c := &DefaultCommand{Line: append(append([]string{}, l.config.Config.Entrypoint...), l.config.Config.Cmd...)}
	switch {
	case len(c.Line) == 0:
		c.NotTested = "the image has none"
	case len(c.Line) == 1 && slices.Contains(interactive, path.Base(c.Line[0])):
		c.NotTested = "it is only a shell"
	case l.SkipCommand:
		c.NotTested = "--skip-default-command is set"
	}
	if c.NotTested != "" {
		return c, nil
	}

	log := filepath.Join(l.workspace.dir, "default-command.log")
	started, err := r.runCommand(ctx, log)
	if err == nil {
		return c, nil
	}
	f := failure{err: fmt.Errorf("the image's default command, %s, has failed: %w", c, err), logs: []string{log}}
	if !started {
		f.atStart = true
		f.advice = "The command ran as the image's user, without a network or mounts. If it needs variables, set them " +
			"with --env. Use --skip-default-command only if it needs mounts or other nodes."
	}
	return nil, f.explain()
}

// runCommand runs the default command, and tests its broker. started reports whether a broker has answered. The
// container has no network, so that it can neither take a port of this machine, nor join a real cluster that the image
// is configured for.
func (r *runtime) runCommand(ctx context.Context, logPath string) (started bool, err error) {
	l := r.image
	log, err := os.Create(logPath)
	if err != nil {
		return false, err
	}
	defer log.Close()

	running, stop := context.WithCancelCause(ctx)
	cmd := exec.CommandContext(running, l.engine,
		l.runArgs(l.commandContainer(), "--network", "none", "--hostname", "localhost")...)
	cmd.Stdout, cmd.Stderr = log, log
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		if err := cmd.Run(); cmd.ProcessState == nil {
			stop(err)
		}
		stop(fmt.Errorf("the container has ended (%v)", cmd.ProcessState))
	}()
	defer func() {
		if cause := context.Cause(running); cause != nil {
			err = cause
		}
		stop(nil)
		<-exited
		if err == nil { // free the memory for the nodes
			err = l.run(ctx, "rm", "--force", "--volumes", l.commandContainer())
		}
	}()

	broker, options, err := r.awaitBroker(running)
	if err != nil {
		return false, err
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return true, err
	}
	defer client.Close()
	if err := r.checkProfile(running, client, broker); err != nil {
		return true, err
	}
	if err := r.checkValidation(running, client); err != nil {
		return true, err
	}
	if l.classPath, err = r.commandClassPath(running); err != nil {
		return true, err
	}
	return true, r.checkCodecs(running, broker, options...)
}

// commandClassPath returns the longest variable CLASSPATH=... of the default command's processes, or "". One broker
// cannot show whether a jar on it replaces a part of the patch, but three can.
func (r *runtime) commandClassPath(ctx context.Context) (longest string, err error) {
	variables, err := output(ctx, r.patience(), r.image.engine, "exec", r.image.commandContainer(),
		"sh", "-c", "cat /proc/[0-9]*/environ; :") // a process may end meanwhile
	for variable := range strings.SplitSeq(string(variables), "\x00") {
		if strings.HasPrefix(variable, "CLASSPATH=") && len(variable) > len(longest) {
			longest = variable
		}
	}
	return longest, err
}

// checkValidation shows the one decision of a patched controller that needs only one broker: it rejects an invalid
// observer list.
func (r *runtime) checkValidation(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, r.patience())
	defer cancel()
	invalid := []kadm.AlterConfig{{Name: listKey, Value: new("not a list")}}
	responses, err := kadm.NewClient(client).ValidateAlterBrokerConfigs(ctx, invalid)
	for _, response := range responses {
		if response.Err == nil {
			return errors.New("the controller accepts an invalid observer list, so it is not patched; remove the stock " +
				"jars from its class path")
		}
		if !errors.Is(response.Err, kerr.InvalidConfig) && !errors.Is(response.Err, kerr.InvalidRequest) {
			return fmt.Errorf("validate an observer list: %w", response.Err)
		}
	}
	return err
}

// awaitBroker waits until a broker answers on Kafka's default port, or on one that the image exposes. It returns the
// broker's ID, and the options of a client that reaches it.
func (r *runtime) awaitBroker(ctx context.Context) (int32, []kgo.Opt, error) {
	ports := []string{"9092"}
	for _, exposed := range slices.Sorted(maps.Keys(r.image.config.Config.ExposedPorts)) {
		if port, protocol, _ := strings.Cut(exposed, "/"); protocol != "udp" && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}

	for deadline := time.Now().Add(r.patience()); time.Now().Before(deadline); {
		for _, port := range ports {
			options := []kgo.Opt{kgo.SeedBrokers("localhost:" + port), kgo.Dialer(r.image.dialer(port))}
			if broker, err := firstBroker(ctx, r.patience()/24, options); err == nil {
				return broker, options, nil
			}
		}
		select {
		case <-ctx.Done():
			return 0, nil, ctx.Err()
		case <-time.After(time.Second):
		}
	}
	return 0, nil, fmt.Errorf("no broker has answered in plain text on port %s within %v",
		strings.Join(ports, " or "), r.patience())
}

// firstBroker returns the ID of the first broker in a cluster's metadata.
func firstBroker(ctx context.Context, limit time.Duration, options []kgo.Opt) (int32, error) {
	client, err := kgo.NewClient(append(slices.Clip(options), kgo.RequestRetries(0))...)
	if err != nil {
		return 0, err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return 0, err
	}
	if len(metadata.Brokers) == 0 {
		return 0, errors.New("the broker has not registered yet")
	}
	return metadata.Brokers[0].NodeID, nil
}

// dialer returns a function that connects to a port in the default command's container, whatever address the broker
// advertises. It uses bash, which Kafka's scripts need anyway.
func (l *loadedImage) dialer(port string) func(context.Context, string, string) (net.Conn, error) {
	const relay = `exec 3<>"/dev/tcp/localhost/$1" && { cat <&0 >&3 2>/dev/null & exec cat <&3; }`
	return func(context.Context, string, string) (net.Conn, error) {
		ctx, cancel := context.WithCancel(context.Background())
		ours, theirs := net.Pipe()
		cmd := exec.CommandContext(ctx, l.engine, "exec", "--interactive", l.commandContainer(),
			"bash", "-c", relay, "bash", port)
		cmd.Stdin, cmd.Stdout = theirs, theirs
		cmd.WaitDelay = time.Second // nothing else interrupts the read of theirs
		go func() {
			_ = cmd.Run() // the client sees a closed connection
			_ = theirs.Close()
		}()
		return relayedConn{Conn: ours, stop: cancel}, nil
	}
}

// relayedConn is a connection through a process.
type relayedConn struct {
	net.Conn
	stop func()
}

func (c relayedConn) Close() error {
	c.stop()
	return c.Conn.Close()
}
