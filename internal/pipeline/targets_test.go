package pipeline_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"

	"observer-patch/internal/pipeline"
	"observer-patch/internal/upstream/versions"
)

// The first build ends only after the second has begun, so they overlap.
func TestConcurrentBuildsTakeTurnsInOrder(t *testing.T) {
	f := newLockFixture(t)
	f.pipeline.Jobs = 2
	targets := f.targets[:5]
	secondHasBegun := make(chan struct{})
	var mu sync.Mutex
	var running, most int
	var finished []string

	err := f.pipeline.ForEach(t.Context(), targets, func(b *pipeline.Build) error {
		mu.Lock()
		running++
		most = max(most, running)
		mu.Unlock()
		switch slices.IndexFunc(targets, func(target versions.Target) bool { return target.String() == b.Name() }) {
		case 0:
			<-secondHasBegun
		case 1:
			assert.False(t, b.IsTurn())
			close(secondHasBegun)
		}
		b.AwaitTurn()

		mu.Lock()
		defer mu.Unlock()
		running--
		finished = append(finished, b.Name())
		return errors.New(b.Name())
	})

	names := lo.Map(targets, func(target versions.Target, _ int) string { return target.String() })
	assert.Equal(t, names, finished)
	assert.Equal(t, 2, most)
	assert.EqualError(t, err, strings.Join(names, "\n"))
}
