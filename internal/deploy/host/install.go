package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/gofrs/flock"

	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/textutil"
)

// Options configures Install and Rollback.
type Options struct {
	// WhileRunning permits changes while a JVM is using the home.
	WhileRunning bool
	// DryRun runs all checks but makes no changes.
	DryRun bool
	// Proc is the procfs mount point, normally /proc.
	Proc string
	Log  *slog.Logger
	// Step, if set, is called before each file system change; an error aborts the operation. Tests use it to inject
	// crashes.
	Step func(what string) error
}

// Jar reports the action taken on one jar, or planned in a dry run.
type Jar struct {
	Name   string `json:"jar"`
	Action string `json:"action"`
	// Before and After are hex SHA-256 digests.
	Before string `json:"was"`
	After  string `json:"is"`
}

// operation is one install or rollback on a locked home.
type operation struct {
	*Home
	Options
	ctx context.Context
}

// begin locks the home, checks permissions, and loads the installation state.
func (h *Home) begin(ctx context.Context, o Options) (r *operation, i *installation, unlock func() error, err error) {
	// Locking the directory itself leaves no lock file, and the kernel releases the lock on exit.
	lock := flock.New(h.Dir, flock.SetFlag(os.O_RDONLY))
	locked, err := lock.TryLock()
	if err == nil && !locked {
		o.Log.Info("waiting for another run on this Kafka home", "home", h.Dir)
		_, err = lock.TryLockContext(ctx, 50*time.Millisecond)
	}
	if err != nil {
		return nil, nil, nil, fmt.Errorf("lock %s: %w", h.Dir, err)
	}
	if err = h.checkPermissions(); err == nil {
		err = h.scan()
	}
	if err == nil {
		i, err = h.loadInstallation()
	}
	if err != nil {
		return nil, nil, nil, errors.Join(err, lock.Unlock())
	}
	return &operation{Home: h, Options: o, ctx: ctx}, i, lock.Unlock, nil
}

func (r *operation) step(what string) error {
	if err := r.ctx.Err(); err != nil {
		return err
	}
	if r.Step != nil {
		return r.Step(what)
	}
	return nil
}

// Install replaces the home's stock jars with those of b, and rolls back on failure. It is idempotent. A home that
// is incompatible, in use or owned by another user is left unchanged, with an [errkind.Refused] error.
func (h *Home) Install(ctx context.Context, b *bundle.Bundle, o Options) (jars []Jar, err error) {
	d, err := loadInstallSet(b)
	if err != nil {
		return nil, err
	}
	r, before, unlock, err := h.begin(ctx, o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	if before != nil && !before.interrupted {
		return r.checkSameBundle(d, before)
	}
	if before != nil {
		if o.DryRun {
			return nil, refusef("an install or rollback of %s was interrupted: run 'observer-patch rollback' first",
				h.Dir)
		}
		o.Log.Warn("an install or rollback was interrupted; undoing it first")
		if err := r.restore(before); err != nil {
			return nil, fmt.Errorf("undo the interrupted run: %w", err)
		}
		if err := h.scan(); err != nil {
			return nil, err
		}
	}
	if jars, err = h.planInstall(d, o.Log); err != nil {
		return nil, err
	}
	for _, j := range jars {
		if err := h.checkOwner(libPath(j.Name)); err != nil {
			return nil, err
		}
	}
	if err := r.checkRunning(jars); err != nil || o.DryRun {
		return jars, err
	}
	for i := range jars {
		jars[i].Action = "installed"
	}
	return jars, r.replace(d, jars)
}

// checkSameBundle succeeds if the existing installation is the same bundle, and refuses otherwise.
func (r *operation) checkSameBundle(d *installSet, before *installation) ([]Jar, error) {
	var jars []Jar
	for _, j := range d.jars {
		now, err := r.digest(libPath(j.name))
		if err != nil || now != j.sha256 || !slices.Contains(before.names, j.name) || len(before.names) != len(d.jars) {
			return nil, refusef("%s already has a patch; run 'observer-patch rollback --kafka-home %s' first",
				r.Libs, textutil.ShellQuote(r.Dir))
		}
		jars = append(jars, Jar{Name: j.name, Action: "installed already", Before: now, After: now})
	}
	if err := r.checkOtherBundles(d); err != nil {
		return nil, err
	}
	return jars, nil
}

// checkRunning refuses a home that is in use, unless WhileRunning is set.
func (r *operation) checkRunning(jars []Jar) error {
	var names []string
	for _, j := range jars {
		names = append(names, j.Name)
	}
	found, seen := r.findProcesses(r.Proc, names)
	switch {
	case !seen:
		r.Log.Warn("cannot detect running brokers: there is no " + r.Proc)
	case len(found) > 0 && !r.WhileRunning:
		return refusef("process %d (%s) runs from %s; stop it, or use --while-running: it keeps the jars that it "+
			"opened until it is restarted", found[0].PID, found[0].Main, r.Dir)
	case len(found) > 0:
		r.Log.Warn("a process runs from this home and keeps the jars that it opened until it is restarted",
			"pid", found[0].PID, "runs", found[0].Main)
	}
	return nil
}

// replace backs up the stock jars and swaps in the patched ones, rolling back on error.
func (r *operation) replace(d *installSet, jars []Jar) error {
	err := r.replaceSteps(d, jars)
	if err == nil {
		return nil
	}
	if uerr := r.undo(); uerr != nil {
		return fmt.Errorf("install into %s: %w; undoing it failed as well, run 'observer-patch rollback': %w",
			r.Libs, err, uerr)
	}
	return fmt.Errorf("install into %s: %w; nothing was changed", r.Libs, err)
}

// undo rolls back a failed installation. It ignores cancellation.
func (r *operation) undo() error {
	u := &operation{Home: r.Home, ctx: context.WithoutCancel(r.ctx)}
	if err := u.scan(); err != nil {
		return err
	}
	i, err := u.loadInstallation()
	if err == nil && i != nil {
		err = u.restore(i)
	}
	return err
}

func (r *operation) replaceSteps(d *installSet, jars []Jar) error {
	type step struct {
		what string
		do   func() error
	}
	steps := []step{{
		what: "create the backup directory",
		do: func() error {
			if err := r.root.Mkdir(backupDir, 0o755); err != nil {
				return err
			}
			return r.root.Chmod(backupDir, 0o755) // override the umask: doctor may run as another user
		},
	}}
	for _, j := range jars {
		steps = append(steps, step{what: "keep " + j.Name, do: func() error { return r.backUp(j) }})
	}
	for i, j := range jars {
		steps = append(steps, step{
			what: "write " + j.Name,
			do:   func() error { return r.stage(j.Name, d.jars[i].content) },
		})
	}
	steps = append(steps, step{
		what: "sync",
		do:   func() error { return errors.Join(r.syncDir(backupDir), r.syncDir("libs")) },
	})
	for _, j := range jars {
		steps = append(steps, step{
			what: "install " + j.Name,
			do: func() error {
				if err := r.root.Rename(backupPath(j.Name)+stagedSuffix, libPath(j.Name)); err != nil {
					return err
				}
				return r.syncDir("libs")
			},
		})
	}
	for _, s := range steps {
		if err := r.step(s.what); err != nil {
			return err
		}
		if err := s.do(); err != nil {
			return fmt.Errorf("%s: %w", s.what, err)
		}
	}
	return r.syncDir(backupDir)
}

// backUp hard-links a stock jar into backupDir and verifies that it has not changed since it was checked.
func (r *operation) backUp(j Jar) error {
	if err := r.root.Link(libPath(j.Name), backupPath(j.Name)); err != nil {
		return fmt.Errorf("%w (this needs a file system with hard links)", err)
	}
	now, err := r.digest(backupPath(j.Name))
	if err == nil && now != j.Before {
		err = errors.New("it was modified concurrently")
	}
	return err
}

// stage writes a patched jar next to its backup, with the same mode and group.
func (r *operation) stage(name string, content []byte) (err error) {
	stock, err := r.root.Lstat(backupPath(name))
	if err != nil {
		return err
	}
	f, err := r.root.OpenFile(backupPath(name)+stagedSuffix, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if _, err := f.Write(content); err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	_, want := owner(stock)
	if _, have := owner(info); have != want {
		if err := f.Chown(-1, want); err != nil {
			return fmt.Errorf("keep its group %d: %w", want, err)
		}
	}
	if err := f.Chmod(stock.Mode().Perm()); err != nil {
		return err
	}
	return f.Sync()
}

// Rollback restores the stock jars, including owner, mode and mtime. It is a no-op on an unpatched home. The error
// is [errkind.Refused] if the jars were not patched by Install, or were replaced since.
func (h *Home) Rollback(ctx context.Context, o Options) (jars []Jar, err error) {
	r, i, unlock, err := h.begin(ctx, o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	if i == nil {
		for _, f := range h.files {
			if f.patch != nil {
				return nil, refusef("%s is patched, but 'observer-patch install' did not do it: no stock jar was "+
					"kept; take %[2]s from the release's archive", h.path(libPath(f.name)), f.name)
			}
		}
		return nil, nil
	}
	if i.interrupted {
		o.Log.Warn("an install or rollback was interrupted")
	}
	pending, err := r.planRestore(i)
	if err != nil {
		return nil, err
	}
	action := "put back"
	if o.DryRun {
		action = "would be put back"
	}
	for _, name := range slices.Backward(i.names) {
		was, werr := h.digest(libPath(name))
		is, ierr := h.digest(backupPath(name))
		if err := errors.Join(werr, ierr); err != nil {
			return nil, err
		}
		j := Jar{Name: name, Action: action, Before: was, After: is}
		if !slices.Contains(pending, name) {
			j.Action = "is the stock jar already"
		}
		jars = append(jars, j)
	}
	if err := r.checkRunning(jars); err != nil || o.DryRun {
		return jars, err
	}
	return jars, r.restore(i)
}
