package demo

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/google/renameio/v2"

	"observer-patch/internal/cluster/contexts"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/statedir"
	"observer-patch/internal/errkind"
)

// ContextName is the name of the observerctl context (the saved connection settings) for the practice cluster.
const ContextName = "demo"

// The files in a [Home].
const (
	socketName    = "supervisor.sock"
	logName       = "supervisor.log"
	clusterIDName = "cluster-id"
)

var errRunning = errkind.Refused.Errorf("a practice cluster is already running; " +
	"see 'observer-patch demo status', or remove it with 'observer-patch demo down'")

// Home is the directory that holds the user's practice cluster. Each user has one such directory, which is created on
// demand.
type Home struct {
	dir          string
	contextsFile string
}

// FindHome returns observer-patch-demo in $XDG_STATE_HOME, which defaults to ~/.local/state.
func FindHome() (Home, error) {
	base, err := statedir.Home()
	if err != nil {
		return Home{}, errkind.Invalid.Errorf("%w; set XDG_STATE_HOME to a directory for the cluster", err)
	}

	contextsFile, err := contexts.Path()
	if err != nil {
		return Home{}, errkind.Invalid.Wrap(err)
	}
	return Home{dir: filepath.Join(base, "observer-patch-demo"), contextsFile: contextsFile}, nil
}

// NodesDir returns the directory that contains the configuration, data and log file of each node.
func (h Home) NodesDir() string { return filepath.Join(h.dir, "nodes") }

// Up removes the files of any earlier cluster, starts a new cluster, and saves its observerctl context. The supervisor
// must be a command that calls [Home.Supervise]. If the start fails, all processes are killed, and the logs are kept
// unless ctx was canceled.
func (h Home) Up(ctx context.Context, config Config, supervisor *exec.Cmd) (State, error) {
	if err := h.launch(supervisor); err != nil {
		return State{}, err
	}

	state, err := h.createCluster(ctx, config)
	if err == nil {
		return state, nil
	}

	_ = supervisor.Process.Kill() // fails only if the supervisor has already exited
	_ = supervisor.Wait()         // an error is expected, because the supervisor was killed
	if ctx.Err() != nil {
		return State{}, errors.Join(ctx.Err(), h.Down(context.WithoutCancel(ctx)))
	}
	return State{}, fmt.Errorf("%w; the logs are in %s until you run 'observer-patch demo down'", err, h.dir)
}

// launch empties the directory and starts the supervisor, which inherits the lock on the directory.
func (h Home) launch(supervisor *exec.Cmd) error {
	lock, err := h.lock()
	if err != nil {
		return err
	}
	defer lock.Close()

	if err := h.clear(); err != nil {
		return err
	}
	if _, err := h.readOtherContexts(); err != nil {
		return err
	}

	socket, err := listen(lock)
	if err != nil {
		return fmt.Errorf("create a socket in %s: %w", h.dir, err)
	}
	defer socket.Close()

	log, err := os.Create(filepath.Join(h.dir, logName))
	if err != nil {
		return err
	}
	defer log.Close()

	supervisor.Dir = h.dir
	supervisor.Stderr = log
	supervisor.ExtraFiles = []*os.File{socket, lock}
	supervisor.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // closing the terminal must not end the cluster
	return supervisor.Start()
}

// listen creates the supervisor's socket in a directory.
func listen(dir *os.File) (*os.File, error) {
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: socketPath(dir)})
	if err != nil {
		return nil, err
	}
	defer listener.Close()

	listener.SetUnlinkOnClose(false)
	return listener.File()
}

// createCluster asks the supervisor to start the nodes, and then saves the observerctl context.
func (h Home) createCluster(ctx context.Context, config Config) (State, error) {
	state, err := h.send(ctx, request{Action: actionUp, Config: config})
	if err != nil {
		return State{}, err
	}

	// Store the cluster ID before the context, so that deleteClientState can recognize the context after a crash.
	if err := renameio.WriteFile(filepath.Join(h.dir, clusterIDName), []byte(state.ClusterID), 0o600); err != nil {
		return State{}, err
	}

	saved, err := h.readOtherContexts()
	if err != nil {
		return State{}, err
	}
	saved.Add(ContextName, contexts.Context{Bootstrap: strings.Join(state.Bootstrap(), ","), ClusterID: state.ClusterID})
	return state, saved.Write(h.contextsFile)
}

// readOtherContexts returns the user's contexts. It fails if one of them is already called [ContextName].
func (h Home) readOtherContexts() (*contexts.File, error) {
	saved, err := contexts.Read(h.contextsFile)
	if err != nil {
		return nil, err
	}

	if other, taken := saved.Contexts[ContextName]; taken {
		return nil, errkind.Refused.Errorf("the context %[1]s belongs to another cluster, at %[2]s; if you need it, save "+
			"it under another name, and then run 'observerctl context delete %[1]s'", ContextName, other.Bootstrap)
	}
	return saved, nil
}

// Down stops the cluster's processes, and deletes its files, its observerctl context, and the state that watch keeps
// for it by default. It also succeeds if there is no cluster, or if only files remain after a crash or a reboot.
func (h Home) Down(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()

	lock, err := h.lock()
	for errors.Is(err, errRunning) {
		// Ignore the error, because the supervisor may exit before it responds. Instead, wait for the lock on the directory,
		// which becomes free once all processes of the cluster have exited.
		_, _ = h.send(ctx, request{Action: actionDown})

		if !kafka.Pause(ctx, 100*time.Millisecond) {
			return fmt.Errorf("the cluster has not stopped (%w); kill 'observer-patch demo supervise'", ctx.Err())
		}
		lock, err = h.lock()
	}
	if err != nil {
		return err
	}
	defer lock.Close()

	if err := h.clear(); err != nil {
		return err
	}
	return os.RemoveAll(h.dir)
}

// lock creates the directory if necessary, and locks it until the returned file is closed. It returns errRunning if
// another process has the lock.
func (h Home) lock() (*os.File, error) {
	if err := os.MkdirAll(h.dir, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.Open(h.dir)
	if err != nil {
		return nil, err
	}

	err = syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, errors.Join(errRunning, dir.Close())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w; set XDG_STATE_HOME to a local directory", h.dir, err), dir.Close())
	}
	return dir, nil
}

// clear deletes the context and the files of a cluster that has ended. The caller must hold the lock.
func (h Home) clear() error {
	if err := h.deleteClientState(); err != nil {
		return err
	}

	for _, name := range []string{socketName, logName, clusterIDName} {
		if err := os.RemoveAll(filepath.Join(h.dir, name)); err != nil {
			return err
		}
	}
	return os.RemoveAll(h.NodesDir())
}

// deleteClientState deletes what observerctl keeps about the cluster: the default state directory of watch, and the
// context. It keeps a context that the user has saved under the same name.
func (h Home) deleteClientState() error {
	clusterID, err := os.ReadFile(filepath.Join(h.dir, clusterIDName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	if err := os.RemoveAll(statedir.Watch(filepath.Dir(h.dir), string(clusterID))); err != nil {
		return err
	}

	saved, err := contexts.Read(h.contextsFile)
	if err != nil {
		return err
	}
	if own, exists := saved.Contexts[ContextName]; !exists || own.ClusterID != string(clusterID) {
		return nil
	}

	if err := saved.Delete(ContextName); err != nil {
		return err
	}
	return saved.Write(h.contextsFile)
}
