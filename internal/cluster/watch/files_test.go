package watch_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/test/fakekafka"
)

// files is a watcher of a cluster whose observer.ids files list brokers 4 and 5.
type files struct {
	*fixture
	// reachable are the nodes to which the distributor writes. It then returns the result of end.
	reachable []int32
	end       func(context.Context) error
}

var allNodes = []int32{101, 102, 103, 1, 2, 3, 4, 5}

func withFiles(t *testing.T, test func(f *files)) {
	for profile, minimal := range map[string][]int32{"minimal": {1, 2, 3, 4, 5}, "full": nil} {
		t.Run(profile, func(t *testing.T) {
			withSpec(t, fakekafka.Spec{Minimal: minimal, ObserverFile: []int32{4, 5}}, func(base *fixture) {
				f := &files{fixture: base, reachable: allNodes, end: func(context.Context) error { return nil }}
				require.NoError(f, kafka.NewClient(f.Cluster).UpdateObservers(f.Context(), kafka.ConfigUpdates{idsKey: nil}))
				f.options.Distribute = func(ctx context.Context, c operate.FileChange) error {
					ids := lo.FilterMap(strings.Split(c.Content, ","), func(word string, _ int) (int32, bool) {
						id, err := strconv.Atoi(word)
						return int32(id), err == nil
					})
					f.WriteObserverFile(ids, f.reachable...)
					return f.end(ctx)
				}
				f.restart()
				test(f)
			})
		})
	}
}

// run scans every 5 s for the given time, and then requires the ISR of orders and the events of the audit log.
func (f *files) run(duration time.Duration, events string, isr ...int32) {
	f.Helper()
	for end := time.Now().Add(duration); time.Now().Before(end); {
		f.scan(5*time.Second, "")
	}
	require.ElementsMatch(f, isr, f.Partition("orders", 0).ISR)
	require.Equal(f, strings.Fields(events), lo.Without(strings.Fields(f.audited()), "started"))
}

func TestNodesThatReturnWithOldFiles(t *testing.T) {
	withFiles(t, func(f *files) {
		f.Kill(1, 2)
		f.reachable = lo.Without(allNodes, 1, 2)
		f.run(time.Second, "promote promoted", 3, 4)

		f.Start(1, 2)
		f.reachable = allNodes
		f.run(10*time.Minute, "promote promoted redistribute demote demoted", 1, 2, 3)
	})
}

func TestADistributionThatEndsHalfwayIsRepeated(t *testing.T) {
	for name, end := range map[string]func(context.Context) error{
		"failure":        func(context.Context) error { return errors.New("disk full") },
		"silent failure": func(context.Context) error { return nil },
		"hang":           func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		t.Run(name, func(t *testing.T) {
			withFiles(t, func(f *files) {
				f.Kill(1, 2)
				f.reachable, f.end = []int32{101, 102, 103, 4}, end
				f.run(time.Second, "promote", 3)

				f.reachable, f.end = allNodes, func(context.Context) error { return nil }
				f.run(time.Minute, "promote failed promote promoted", 3, 4)
			})
		})
	}
}

func TestAControllerThatWasMissedGetsTheFileLater(t *testing.T) {
	withFiles(t, func(f *files) {
		f.Kill(1, 2)
		f.reachable = []int32{3, 4, 5}
		f.run(time.Second, "promote promoted", 3)

		f.reachable = allNodes
		f.run(time.Minute, "promote promoted redistribute", 3, 4)
	})
}

func TestAFileThatCannotBeWrittenBlocksNoOtherPromotion(t *testing.T) {
	withFiles(t, func(f *files) {
		f.CreateTopic("payments", 1, []int32{1, 2, 3, 5})
		f.Kill(1, 2)
		f.reachable = lo.Without(allNodes, 4)
		f.end = func(context.Context) error { return errors.New("disk full") }
		f.run(15*time.Second, "promote promoted promote promoted", 3, 4)
		assert.ElementsMatch(f, []int32{3, 5}, f.Partition("payments", 0).ISR)
	})
}

func TestAnOperatorsOwnListIsNotOverwritten(t *testing.T) {
	withFiles(t, func(f *files) {
		f.Kill(1, 2)
		f.run(time.Second, "promote promoted", 3, 4)
		f.WriteObserverFile(nil, 3)
		f.run(time.Minute, "promote promoted released", 3, 4)
	})
}

func TestFilesNeedADistributor(t *testing.T) {
	withFiles(t, func(f *files) {
		f.options.Distribute = nil
		f.restart()
		f.Kill(1, 2)
		f.run(time.Minute, "", 3)
		assert.Contains(f, f.log.String(), "--distribute")
	})
}
