package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/stall"
)

// go-git does not support credential helpers, remote helpers, or git's settings for proxies, certificates and SSH. When
// go-git fails, the functions in this file retry with the user's git program. go-git still reads and verifies what was
// fetched.

// listWithProgram lists the tags and branches after go-git has failed with libraryErr. If the program fails too, the
// error wraps libraryErr.
func listWithProgram(ctx context.Context, spec GitSpec, libraryErr error) ([]*plumbing.Reference, error) {
	output, err := runProgram(ctx, spec, "", "ls-remote", "--heads", "--tags", "--", spec.URL)
	if err != nil && errors.Is(libraryErr, errLocal) {
		return nil, cmp.Or(ctx.Err(), err)
	}
	if err != nil {
		return nil, cmp.Or(ctx.Err(), fmt.Errorf("%w; %w", libraryErr, err))
	}

	var refs []*plumbing.Reference
	for line := range strings.Lines(output) {
		if commit, name, ok := strings.Cut(strings.TrimSpace(line), "\t"); ok {
			refs = append(refs, plumbing.NewReferenceFromStrings(name, commit))
		}
	}
	return refs, nil
}

// cloneWithProgram replaces dir by a bare clone of ref, after go-git has failed with libraryErr.
func cloneWithProgram(
	ctx context.Context, spec GitSpec, ref plumbing.ReferenceName, dir string, libraryErr error,
) error {
	if errors.Is(libraryErr, errSilent) && !spec.Required {
		// Probe with a short timeout first, because git would wait for minutes behind a firewall that drops packets.
		args := []string{"ls-remote", "--heads", "--tags", "--", spec.URL}
		if _, err := toolchain.Run(ctx, toolchain.Command{Path: "git", Args: args, Timeout: responseTimeout}); err != nil {
			return cmp.Or(ctx.Err(), libraryErr)
		}
	}

	refs, err := listWithProgram(ctx, spec, libraryErr)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(refs, func(r *plumbing.Reference) bool { return r.Name() == ref }) {
		return errMissingRef
	}

	// Create the repository with go-git, because 'git init' might choose a format that go-git cannot read.
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if _, err := git.PlainInit(dir, true); err != nil {
		return err
	}

	fetch := []string{
		"--git-dir", dir, "-c", "maintenance.auto=false", "-c", "fetch.unpackLimit=1", "fetch", "--progress", "--no-tags",
	}
	what := []string{"--", spec.URL, string(ref + ":" + ref)}
	_, err = runProgram(ctx, spec, dir, slices.Concat(fetch, []string{"--depth=1"}, what)...)
	if err != nil && !errors.Is(err, stall.ErrStalled) { // a plain file server cannot serve a shallow clone
		_, err = runProgram(ctx, spec, dir, slices.Concat(fetch, what)...)
	}
	return cmp.Or(ctx.Err(), err)
}

// progressLine matches a line that git overwrites with the next one.
var progressLine = regexp.MustCompile(`[^\r\n]*\r\b`)

// runProgram runs git and returns its output. It stops git if it neither prints nor writes to dir for too long.
// The credentials in spec.URL are removed from any error. Unlike [toolchain.Run], it leaves git in the terminal's
// process group, so that git and ssh can ask for a password.
func runProgram(ctx context.Context, spec GitSpec, dir string, args ...string) (string, error) {
	watched, watchdog := watchTransfer(ctx, spec.silenceLimit(), dir)
	defer watchdog.Stop()

	var stderr strings.Builder
	cmd := exec.CommandContext(watched, "git", args...)
	cmd.Stderr = io.MultiWriter(&stderr, watchdog)
	toolchain.InterruptAllOnCancel(cmd) // ssh and git's HTTP helper would keep waiting for the server
	cmd.WaitDelay = 3 * time.Second

	output, err := cmd.Output()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) { // a shared SSH connection keeps the pipes open
		return string(output), nil
	}
	message := strings.Fields(progressLine.ReplaceAllString(stderr.String(), ""))
	reason := redact(cmp.Or(strings.Join(message, " "), err.Error()), rewriteURL(ctx, spec.URL))
	return "", fmt.Errorf("the git program failed: %w", watchdog.Explain(errors.New(reason)))
}
