package sentinel

import (
	"context"
	"fmt"
	"sync"

	"github.com/samber/lo"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/versions"
)

// Run checks the targets, working on up to jobs Kafka versions concurrently, and returns the results in target order.
// It calls done with each result, never concurrently. It returns an error only if ctx is done.
func Run(ctx context.Context, c *Checker, targets []versions.Target, jobs int, done func(Result)) ([]Result, error) {
	results := map[string]Result{}
	// Group the targets by Kafka version, so that each version's sources are fetched once.
	groups := lo.PartitionBy(targets, func(t versions.Target) string { return t.Release.String() })
	var mu sync.Mutex
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(max(1, jobs))
	for _, group := range groups {
		g.Go(func() error {
			return c.CheckTargets(ctx, group, func(r Result) {
				mu.Lock()
				defer mu.Unlock()
				results[r.Target] = r
				done(r)
			})
		})
	}

	if err := g.Wait(); err != nil {
		return nil, err
	}
	return lo.Map(targets, func(t versions.Target, _ int) Result { return results[t.String()] }), nil
}

// Shard returns every n-th target, starting with the i-th (1-based), for a text of the form "i/n". An empty text
// selects all targets; a malformed one is an [errkind.Invalid] error.
func Shard(targets []versions.Target, text string) ([]versions.Target, error) {
	if text == "" {
		return targets, nil
	}

	var index, count int
	_, err := fmt.Sscanf(text, "%d/%d", &index, &count)
	wellFormed := err == nil && fmt.Sprintf("%d/%d", index, count) == text // Sscanf ignores what follows
	if !wellFormed || index < 1 || index > count {
		return nil, errkind.Invalid.Errorf("--shard %q: expected i/n with 1 ≤ i ≤ n, such as 2/6", text)
	}

	var out []versions.Target
	for i := index - 1; i < len(targets); i += count {
		out = append(out, targets[i])
	}
	return out, nil
}
