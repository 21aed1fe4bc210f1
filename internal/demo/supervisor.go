package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"observer-patch/internal/errkind"
)

// A background process, the supervisor, runs the practice cluster. The demo commands send it requests over a Unix
// socket in the cluster's private directory. The kernel kills the nodes when the supervisor exits for any reason.
// Process IDs therefore never need to be stored, and no command can signal an unrelated process that reused an ID.

// listenerFD is the file descriptor on which the supervisor inherits its socket. Descriptor 4 holds the lock on the
// directory. The nodes inherit the lock too, so the directory stays locked until the last process has exited.
const listenerFD = 3

type action string

const (
	actionUp     action = "up"
	actionStatus action = "status"
	actionStop   action = "stop"
	actionStart  action = "start"
	actionWait   action = "wait"
	actionDown   action = "down"
)

type request struct {
	Action      action
	Config      Config
	Targets     []string
	LoseRecords bool
}

type response struct {
	State State
	// Error is empty on success.
	Error string
	Kind  errkind.Kind
}

type supervisor struct {
	home Home
	exit context.CancelFunc
	// practice is nil until the cluster is ready.
	practice atomic.Pointer[practice]
	// faults lets only one request at a time stop or start brokers.
	faults sync.Mutex
}

// Supervise is the body of the process that [Home.Up] starts. It returns when ctx is done, when [Home.Down] asks it to,
// or when the directory is deleted. The process must then exit, which kills any node that is still starting.
func (h Home) Supervise(ctx context.Context) error {
	socket := os.NewFile(listenerFD, socketName)
	listener, err := net.FileListener(socket)
	if err != nil {
		return errkind.Invalid.Errorf("only 'observer-patch demo up' can start the supervisor: %w", err)
	}
	if err := socket.Close(); err != nil { // the nodes must not inherit the socket
		return err
	}

	ctx, exit := context.WithCancel(ctx)
	defer exit()
	s := &supervisor{home: h, exit: exit}
	go s.exitWhenDeleted(ctx)

	server := &http.Server{Handler: s, ReadHeaderTimeout: waitTimeout}
	context.AfterFunc(ctx, func() { _ = server.Close() }) // the process is about to exit anyway
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}

	if p := s.practice.Load(); p != nil {
		return p.cluster.Close()
	}
	return nil
}

// exitWhenDeleted ends the supervisor if somebody deletes its socket, because no command could reach it any more.
func (s *supervisor) exitWhenDeleted(ctx context.Context) {
	for tick := time.Tick(time.Second); ctx.Err() == nil; <-tick {
		// The path is relative to the working directory, so it cannot match the socket of a newer cluster in a recreated
		// directory.
		if _, err := os.Stat(socketName); errors.Is(err, fs.ErrNotExist) {
			s.exit()
		}
	}
}

func (s *supervisor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var req request
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	var resp response
	if err := s.handle(r.Context(), req); err != nil {
		resp.Error = err.Error()
		resp.Kind = errkind.Of(err)
	}
	if p := s.practice.Load(); p != nil {
		resp.State = p.state()
	}
	_ = json.NewEncoder(w).Encode(resp) // can fail if the client was interrupted and has disconnected
}

func (s *supervisor) handle(ctx context.Context, req request) error {
	if req.Action == actionDown {
		s.exit()
		return nil
	}
	if req.Action == actionUp {
		p, err := startPractice(ctx, req.Config, s.home.NodesDir())
		s.practice.Store(p)
		return err
	}

	p := s.practice.Load()
	if p == nil {
		return errkind.Refused.Errorf("the practice cluster is not ready; wait for 'observer-patch demo up', " +
			"or run 'observer-patch demo down'")
	}
	brokers, err := selectBrokers(p.cluster.Spec.Racks, req.Targets)
	if err != nil {
		return err
	}

	switch req.Action {
	case actionStatus:
		return nil
	case actionWait:
		return p.settle(ctx)
	case actionStop:
		s.faults.Lock()
		defer s.faults.Unlock()
		return p.stop(ctx, brokers, req.LoseRecords)
	case actionStart:
		s.faults.Lock()
		defer s.faults.Unlock()
		return p.start(ctx, brokers)
	default:
		return fmt.Errorf("the running cluster does not support %q; run 'observer-patch demo down'", req.Action)
	}
}
