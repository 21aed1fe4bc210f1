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

// Options are what install and rollback have in common.
type Options struct {
	// WhileRunning accepts that a JVM runs from the home.
	WhileRunning bool
	// DryRun checks everything and changes nothing.
	DryRun bool
	// Proc is where the kernel shows its processes: /proc.
	Proc string
	Log  *slog.Logger
	// Step is called before every change, with its name; an error ends the run there. Tests end the process in it.
	Step func(what string) error
}

// Jar describes what was done with a jar, or would be done.
type Jar struct {
	Name   string `json:"jar"`
	Action string `json:"action"`
	// Was and Is are the SHA-256 before and after.
	Was string `json:"was"`
	Is  string `json:"is"`
}

// run is one install or rollback on a locked home.
type run struct {
	*Home
	Options
	ctx context.Context
}

// begin locks the home, checks that this process may change it, and reads what is installed.
func (h *Home) begin(ctx context.Context, o Options) (r *run, i *installation, unlock func() error, err error) {
	// The lock is on the directory itself: it leaves no file behind, and the kernel releases it when the process ends.
	lock := flock.New(h.Dir, flock.SetFlag(os.O_RDONLY))
	free, err := lock.TryLock()
	if err == nil && !free {
		o.Log.Info("waiting for another run on this Kafka home", "home", h.Dir)
		_, err = lock.TryLockContext(ctx, 50*time.Millisecond)
	}
	if err != nil {
		return nil, nil, nil, fmt.Errorf("lock %s: %w", h.Dir, err)
	}
	if err = h.checkRights(); err == nil {
		err = h.scan()
	}
	if err == nil {
		i, err = h.installation()
	}
	if err != nil {
		return nil, nil, nil, errors.Join(err, lock.Unlock())
	}
	return &run{h, o, ctx}, i, lock.Unlock, nil
}

func (r *run) step(what string) error {
	if err := r.ctx.Err(); err != nil {
		return err
	}
	if r.Step != nil {
		return r.Step(what)
	}
	return nil
}

// Install replaces the stock jars of a home by the patched ones of a bundle. It refuses what does not fit (exit code 5)
// before it changes anything, and undoes an installation that fails.
func (h *Home) Install(ctx context.Context, b *bundle.Bundle, o Options) (jars []Jar, err error) {
	d, err := readDist(b)
	if err != nil {
		return nil, err
	}
	r, before, unlock, err := h.begin(ctx, o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	if before != nil && !before.interrupted {
		return r.installed(d, before)
	}
	if before != nil {
		if o.DryRun {
			return nil, refused("an install or rollback of %s was interrupted: run 'observer-patch rollback' first",
				h.Dir)
		}
		o.Log.Warn("an install or rollback was interrupted; undoing it first")
		if err := r.putBack(before); err != nil {
			return nil, fmt.Errorf("undo the interrupted run: %w", err)
		}
		if err := h.scan(); err != nil {
			return nil, err
		}
	}
	if jars, err = h.fit(d, o.Log); err != nil {
		return nil, err
	}
	for _, j := range jars {
		if err := h.checkOwner(inLibs(j.Name)); err != nil {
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

// installed returns the jars of a home that has an installation. Another bundle than the installed one is refused.
func (r *run) installed(d *dist, before *installation) ([]Jar, error) {
	var jars []Jar
	for _, j := range d.jars {
		now, err := r.digest(inLibs(j.name))
		if err != nil || now != j.sha256 || !slices.Contains(before.names, j.name) || len(before.names) != len(d.jars) {
			return nil, refused("%s already has a patch; run 'observer-patch rollback --kafka-home %s' first",
				r.Libs, textutil.ShellQuote(r.Dir))
		}
		jars = append(jars, Jar{Name: j.name, Action: "installed already", Was: now, Is: now})
	}
	return jars, nil
}

// checkRunning refuses a home that a process runs from, unless that was accepted.
func (r *run) checkRunning(jars []Jar) error {
	var names []string
	for _, j := range jars {
		names = append(names, j.Name)
	}
	found, seen := r.running(r.Proc, names)
	switch {
	case !seen:
		r.Log.Warn("cannot see whether a broker runs from this home: there is no " + r.Proc)
	case len(found) > 0 && !r.WhileRunning:
		return refused("process %d (%s) runs from %s; stop it, or use --while-running: it keeps the jars that it "+
			"opened until it is restarted", found[0].PID, found[0].Main, r.Dir)
	case len(found) > 0:
		r.Log.Warn("a process runs from this home and keeps the jars that it opened until it is restarted",
			"pid", found[0].PID, "runs", found[0].Main)
	}
	return nil
}

// replace keeps the stock jars, and puts the patched ones in their place. It undoes what it did if anything fails.
func (r *run) replace(d *dist, jars []Jar) error {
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

// undo puts back what an installation that failed has replaced. It does not end because that was told to.
func (r *run) undo() error {
	u := &run{Home: r.Home, ctx: context.WithoutCancel(r.ctx)}
	if err := u.scan(); err != nil {
		return err
	}
	i, err := u.installation()
	if err == nil && i != nil {
		err = u.putBack(i)
	}
	return err
}

func (r *run) replaceSteps(d *dist, jars []Jar) error {
	type step struct {
		what string
		do   func() error
	}
	steps := []step{{"make the directory for the stock jars", func() error {
		if err := r.root.Mkdir(keptDir, 0o755); err != nil {
			return err
		}
		return r.root.Chmod(keptDir, 0o755) // whatever the umask: doctor may run as another user
	}}}
	for _, j := range jars {
		steps = append(steps, step{"keep " + j.Name, func() error { return r.keep(j) }})
	}
	for i, j := range jars {
		steps = append(steps, step{"write " + j.Name, func() error { return r.write(j.Name, d.jars[i].content) }})
	}
	steps = append(steps, step{"sync", func() error { return errors.Join(r.sync(keptDir), r.sync("libs")) }})
	for _, j := range jars {
		steps = append(steps, step{"install " + j.Name, func() error {
			if err := r.root.Rename(kept(j.Name)+newSuffix, inLibs(j.Name)); err != nil {
				return err
			}
			return r.sync("libs")
		}})
	}
	for _, s := range steps {
		if err := r.step(s.what); err != nil {
			return err
		}
		if err := s.do(); err != nil {
			return fmt.Errorf("%s: %w", s.what, err)
		}
	}
	return r.sync(keptDir)
}

// keep links a stock jar to its directory, and checks that it is still the one that was judged.
func (r *run) keep(j Jar) error {
	if err := r.root.Link(inLibs(j.Name), kept(j.Name)); err != nil {
		return fmt.Errorf("%w (this needs a file system with hard links)", err)
	}
	now, err := r.digest(kept(j.Name))
	if err == nil && now != j.Was {
		err = errors.New("somebody changed it at this moment")
	}
	return err
}

// write writes a patched jar next to its stock jar, with the mode and the group of that.
func (r *run) write(name string, content []byte) (err error) {
	stock, err := r.root.Lstat(kept(name))
	if err != nil {
		return err
	}
	f, err := r.root.OpenFile(kept(name)+newSuffix, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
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

// Rollback restores the stock jars, byte for byte, with their owner, mode and time. A home without an installation is
// left as it is; one that was patched in another way is refused.
func (h *Home) Rollback(ctx context.Context, o Options) (jars []Jar, err error) {
	r, i, unlock, err := h.begin(ctx, o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	if i == nil {
		for _, f := range h.files {
			if f.patch != nil {
				return nil, refused("%s is patched, but 'observer-patch install' did not do it: no stock jar was "+
					"kept; take %[2]s from the release's archive", h.path(inLibs(f.name)), f.name)
			}
		}
		return nil, nil
	}
	if i.interrupted {
		o.Log.Warn("an install or rollback was interrupted")
	}
	back, err := r.toPutBack(i)
	if err != nil {
		return nil, err
	}
	action := "put back"
	if o.DryRun {
		action = "would be put back"
	}
	for _, name := range slices.Backward(i.names) {
		was, werr := h.digest(inLibs(name))
		is, ierr := h.digest(kept(name))
		if err := errors.Join(werr, ierr); err != nil {
			return nil, err
		}
		j := Jar{Name: name, Action: action, Was: was, Is: is}
		if !slices.Contains(back, name) {
			j.Action = "is the stock jar already"
		}
		jars = append(jars, j)
	}
	if err := r.checkRunning(jars); err != nil || o.DryRun {
		return jars, err
	}
	return jars, r.putBack(i)
}
