package pipeline

import (
	"context"
	"errors"
	"fmt"
	"runtime"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/samber/lo"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/versions"
)

// bytesPerBuild is the memory that one build can need: a compiler, Gradle, and Gradle's own compiler.
const bytesPerBuild = 5 << 30

// DefaultJobs returns how many builds fit the cores and the memory of this machine, or of its container.
func DefaultJobs() int {
	memory, _ := memlimit.FromSystem() // 0 on error
	if limit, err := memlimit.FromCgroup(); err == nil {
		memory = min(memory, limit)
	}
	return jobsFor(runtime.GOMAXPROCS(0), memory)
}

// jobsFor starts one build for two cores, because each runs two compilers, and another to fill their pauses.
func jobsFor(cores int, memory uint64) int { return max(1, min(cores/2+1, int(memory/bytesPerBuild))) }

// ForEach calls fn with a new build of each target, and joins the errors in order. Up to [Pipeline.Jobs] calls run at
// the same time; see [Build.AwaitTurn]. A target that fails does not stop the others. An unreachable server is tried
// only once; see [upstream.Client].
func (p *Pipeline) ForEach(ctx context.Context, targets []versions.Target, fn func(*Build) error) error {
	first := targets[0].Release.String()
	last := targets[len(targets)-1].Release.String()
	if p.Upstream.Dir != "" && first != last {
		return errkind.Invalid.Errorf("--dir holds the sources of one Kafka version, but --version selects %s to %s",
			first, last)
	}

	errs := make([]error, len(targets))
	var builds errgroup.Group
	builds.SetLimit(max(p.Jobs, 1))
	var previous *Build
	for i, target := range targets {
		b, before := p.Start(target), previous
		b.done = make(chan struct{})
		if before != nil {
			b.turn = before.done
		}
		builds.Go(func() error {
			defer close(b.done)
			defer b.AwaitTurn()
			if b.IsTurn() && before != nil && before.Target.Release.Version.Equal(target.Release.Version) {
				b.Source = before.Source
			}
			if i == 0 || ctx.Err() == nil {
				errs[i] = errors.Join(fn(b), b.Close())
			}
			return nil
		})
		previous = b
	}
	_ = builds.Wait() // the errors are in errs

	// The targets of one Kafka version fail in the same way if its sources are missing.
	errs = lo.UniqBy(errs, func(err error) string { return fmt.Sprint(err) })
	return errors.Join(append(errs, ctx.Err())...)
}

// AwaitTurn waits until [Pipeline.ForEach] has finished all earlier targets.
func (b *Build) AwaitTurn() {
	if b.turn != nil {
		<-b.turn
	}
}

// IsTurn reports whether [Build.AwaitTurn] would return at once.
func (b *Build) IsTurn() bool {
	select {
	case <-b.turn:
		return true
	default:
		return b.turn == nil
	}
}

// Prefetch downloads what the builds of the targets need from Maven, in one run of mvn. It ignores failures, because
// each build then fetches its own files, and reports what is missing.
func (p *Pipeline) Prefetch(ctx context.Context, targets ...versions.Target) {
	var all []versions.LockedArtifact
	for _, t := range targets {
		all = append(all, p.Upstream.LockedInputs(t, p.Scope(t.Release))...)
	}
	if resolver, err := p.Upstream.Maven(); err == nil {
		_, _ = resolver.Resolve(ctx, lo.Uniq(all))
	}
}
