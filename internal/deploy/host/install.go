package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/gofrs/flock"
	"github.com/samber/lo"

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
func (h *Home) begin(
	ctx context.Context, options Options,
) (_ *operation, installed *installation, unlock func() error, err error) {
	if err := h.checkWritable(); err != nil {
		return nil, nil, nil, err
	}

	// Locking the directory itself leaves no lock file, and the kernel releases the lock on exit.
	lock := flock.New(h.Libs, flock.SetFlag(os.O_RDONLY))
	locked, err := lock.TryLock()
	if err == nil && !locked {
		options.Log.Info("waiting for another run on this Kafka home", "home", h.Dir)
		_, err = lock.TryLockContext(ctx, 50*time.Millisecond)
	}
	if err != nil {
		return nil, nil, nil, fmt.Errorf("lock %s: %w", h.Dir, err)
	}

	op := &operation{Home: h, Options: options, ctx: ctx}
	installed, err = op.inspectLocked()
	if err != nil {
		return nil, nil, nil, errors.Join(err, lock.Unlock())
	}
	return op, installed, lock.Unlock, nil
}

func (op *operation) inspectLocked() (*installation, error) {
	if err := op.checkPermissions(); err != nil {
		return nil, err
	}
	if op.isUpgrading() && !op.DryRun {
		op.Log.Warn("an upgrade was interrupted; cleaning up after it first")
		if err := op.settle(); err != nil {
			return nil, err
		}
	}
	if err := op.scan(); err != nil {
		return nil, err
	}
	return op.loadInstallation()
}

// steps are changes of the file system, between which a run can be interrupted.
type steps []step

type step struct {
	what string
	do   func() error
}

func (s *steps) add(what string, do func() error) { *s = append(*s, step{what: what, do: do}) }

func (op *operation) runSteps(all steps) error {
	for _, s := range all {
		if err := op.step(s.what); err != nil {
			return err
		}
		if err := s.do(); err != nil {
			return fmt.Errorf("%s: %w", s.what, err)
		}
	}
	return nil
}

// unstoppable returns an operation that cleans up after op, and ignores cancellation.
func (op *operation) unstoppable() *operation {
	return &operation{Home: op.Home, ctx: context.WithoutCancel(op.ctx)}
}

func (op *operation) step(what string) error {
	if err := op.ctx.Err(); err != nil {
		return err
	}
	if op.Step != nil {
		return op.Step(what)
	}
	return nil
}

// Install replaces the home's stock (unpatched) jars, or those of an earlier bundle, with the patched jars of b, and
// says so in the home's NOTICE. It rolls back on failure, and is idempotent. A home that is incompatible, in use or
// owned by another user is left unchanged, with an [errkind.Refused] error.
func (h *Home) Install(ctx context.Context, b *bundle.Bundle, options Options) (jars []Jar, err error) {
	if b.Statement.Predicate.BuildDefinition.External.NeedsLibraries {
		return nil, refusef("the recipe of %s also replaces libraries, which install would leave as they are; "+
			"add a 'tarball' to the recipe, and unpack that instead", b.Dir)
	}
	set, err := loadInstallSet(b)
	if err != nil {
		return nil, err
	}

	for _, j := range set.jars {
		if err := h.JVM.Check(j.name, j.opened); err != nil {
			return nil, fmt.Errorf("%w; %s", err, newerJVMAdvice)
		}
	}

	op, before, unlock, err := h.begin(ctx, options)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	switch {
	case before == nil:
	case before.superseded != "":
		if jars, err = op.endSuperseded(set, before); err != nil || options.DryRun {
			return jars, err
		}
	case !before.interrupted:
		op.warnOfSmallerProfile(b, op.installedProfile())
		if jars := op.sameJars(set, before); jars != nil {
			return jars, cmp.Or(op.checkOtherBundles(set), op.checkDocuments())
		}
		return op.upgrade(b, set, before)
	default:
		if err := op.undoInterrupted(set, before); err != nil {
			return nil, err
		}
	}

	op.warnOfSmallerProfile(b, h.formerProfile())
	if jars, err = h.planInstall(set, options.Log); err != nil {
		return nil, err
	}

	for _, j := range jars {
		if err := h.checkOwner(j.Name); err != nil {
			return nil, err
		}
	}

	if set.documents, err = h.planDocuments(b); err != nil {
		return nil, err
	}
	if err := op.checkRunning(jars); err != nil || options.DryRun {
		return jars, err
	}

	for i := range jars {
		jars[i].Action = "installed"
	}
	return jars, op.replace(set, jars)
}

// endSuperseded sets the backups of another Kafka version aside, once it is clear that set fits the present one.
func (op *operation) endSuperseded(set *installSet, old *installation) ([]Jar, error) {
	jars, err := op.planInstall(set, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	if err := op.checkRunning(jars); err != nil || op.DryRun {
		return jars, err
	}
	return jars, op.setAside(old)
}

// rollbackCommand returns the command that restores the stock jars, in quotation marks.
func (h *Home) rollbackCommand() string {
	return "'observer-patch rollback --kafka-home " + textutil.ShellQuote(h.Dir) + "'"
}

// undoInterrupted restores the stock jars after an interrupted run, so that the install of set can start over.
func (op *operation) undoInterrupted(set *installSet, interrupted *installation) error {
	if op.DryRun {
		return refusef("an install or rollback of %s was interrupted: run %s first", op.Dir, op.rollbackCommand())
	}

	var affected []Jar
	for _, name := range interrupted.names {
		affected = append(affected, Jar{Name: name})
	}
	for _, j := range set.jars {
		affected = append(affected, Jar{Name: j.name})
	}
	if err := op.checkRunning(affected); err != nil {
		return err
	}

	op.Log.Warn("an install or rollback was interrupted; undoing it first")
	if err := op.restore(interrupted); err != nil {
		return fmt.Errorf("undo the interrupted run: %w", err)
	}
	return op.scan()
}

// sameJars returns nil unless exactly the jars of set are installed.
func (op *operation) sameJars(set *installSet, before *installation) (jars []Jar) {
	for _, j := range set.jars {
		now, err := op.digest(j.name)
		if err != nil || now != j.sha256 || len(before.names) != len(set.jars) || !slices.Contains(before.names, j.name) {
			return nil
		}
		jars = append(jars, Jar{Name: j.name, Action: "installed already", Before: now, After: now})
	}
	return jars
}

// checkRunning refuses a home that is in use, unless WhileRunning is set.
func (op *operation) checkRunning(jars []Jar) error {
	names := lo.Map(jars, func(j Jar, _ int) string { return j.Name })
	found, seen := op.findProcesses(op.Proc, names)
	switch {
	case !seen:
		op.Log.Warn("cannot detect running brokers: there is no " + op.Proc)
	case len(found) > 0 && !op.WhileRunning:
		return refusef("process %d (%s) runs from %s; stop it, or use --while-running: it then keeps using "+
			"the old jars until it is restarted", found[0].PID, found[0].Main, op.Dir)
	case len(found) > 0:
		op.Log.Warn("a process runs from this home and keeps using the old jars until it is restarted",
			"pid", found[0].PID, "runs", found[0].Main)
	}
	return nil
}

// replace backs up the stock jars and swaps in the patched ones, rolling back on error.
func (op *operation) replace(set *installSet, jars []Jar) error {
	err := op.replaceSteps(set, jars)
	if err == nil {
		return nil
	}
	if undoErr := op.undo(); undoErr != nil {
		return fmt.Errorf("install into %s: %w; undoing it failed as well, run %s: %w",
			op.Libs, err, op.rollbackCommand(), undoErr)
	}
	return fmt.Errorf("install into %s: %w; nothing was changed", op.Libs, err)
}

// undo rolls back a failed installation. It ignores cancellation.
func (op *operation) undo() error {
	unstoppable := op.unstoppable()
	if err := unstoppable.scan(); err != nil {
		return err
	}
	installed, err := unstoppable.loadInstallation()
	if err != nil || installed == nil {
		return err
	}
	return unstoppable.restore(installed)
}

// replaceSteps performs the installation. It changes libs only after all backups and new jars are synced to disk.
func (op *operation) replaceSteps(set *installSet, jars []Jar) error {
	var all steps
	add := all.add
	add("create the backup directory", func() error { return op.mkdir(backupDir) })
	for _, j := range jars {
		add("keep "+j.Name, func() error { return op.backUp(j) })
	}
	for i, j := range jars {
		add("write "+j.Name, func() error { return op.stage(j.Name, backupPath(j.Name)+stagedSuffix, set.jars[i].content) })
	}
	add("sync", func() error { return errors.Join(syncDir(op.root, backupDir), syncDir(op.root, ".")) })
	add("write the license documents", func() error { return op.writeDocuments(set.documents) })
	add("keep NOTICE", op.backUpNotice)
	add("install NOTICE", op.activateNotice)
	for _, j := range jars {
		add("install "+j.Name, func() error { return op.activate(j.Name) })
	}

	if err := op.runSteps(all); err != nil {
		return err
	}
	return syncDir(op.root, backupDir)
}

func (op *operation) mkdir(name string) error {
	if err := op.root.Mkdir(name, 0o755); err != nil {
		return err
	}
	return op.root.Chmod(name, 0o755) // override the umask: doctor and the broker may run as other users
}

// activate renames a staged jar into libs.
func (op *operation) activate(name string) error {
	if err := op.root.Rename(backupPath(name)+stagedSuffix, name); err != nil {
		return err
	}
	return syncDir(op.root, ".")
}

// backUp hard-links a stock jar into backupDir and verifies that it has not changed since it was checked.
func (op *operation) backUp(j Jar) error {
	if err := op.root.Link(j.Name, backupPath(j.Name)); err != nil {
		return fmt.Errorf("%w (this needs a file system with hard links)", err)
	}
	now, err := op.digest(backupPath(j.Name))
	if err == nil && now != j.Before {
		err = errors.New("it was modified concurrently")
	}
	return err
}

// stage writes a patched jar to the path "to", with the mode and the group of its backup.
func (op *operation) stage(name, to string, content []byte) (err error) {
	stock, err := op.root.Lstat(backupPath(name))
	if err != nil {
		return err
	}

	f, err := op.root.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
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
			return fmt.Errorf("set its group to %d: %w", want, err)
		}
	}

	if err := f.Chmod(stock.Mode().Perm()); err != nil {
		return err
	}
	return f.Sync()
}

// Rollback restores the stock jars and NOTICE, including owner, mode and mtime. It is a no-op on an unpatched home. The
// error is [errkind.Refused] if the jars were not patched by Install, or if something else replaced them after Install.
func (h *Home) Rollback(ctx context.Context, options Options) (jars []Jar, err error) {
	op, installed, unlock, err := h.begin(ctx, options)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, unlock()) }()

	if installed != nil && installed.superseded != "" && !options.DryRun {
		if err := op.setAside(installed); err != nil {
			return nil, err
		}
	}
	if installed == nil || installed.superseded != "" {
		for _, f := range h.files {
			if f.patch != nil {
				return nil, refusef("%s is patched, but not by 'observer-patch install', so there is no backup; "+
					"restore %[2]s from the Kafka tarball", h.path(f.name), f.name)
			}
		}
		return nil, nil
	}

	if installed.interrupted {
		options.Log.Warn("an install or rollback was interrupted")
	}

	pending, err := op.planRestore(installed)
	if err != nil {
		return nil, err
	}

	action := "put back"
	if options.DryRun {
		action = "would be put back"
	}

	for _, name := range slices.Backward(installed.names) {
		was, wasErr := h.digest(name)
		is, isErr := h.digest(backupPath(name))
		if err := errors.Join(wasErr, isErr); err != nil {
			return nil, err
		}
		j := Jar{Name: name, Action: action, Before: was, After: is}
		if !slices.Contains(pending, name) {
			j.Action = "is the stock jar already"
		}
		jars = append(jars, j)
	}

	if err := op.checkRunning(jars); err != nil || options.DryRun {
		return jars, err
	}
	h.rememberProfile()
	return jars, op.restore(installed)
}
