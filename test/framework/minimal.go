package framework

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/google/renameio/v2"

	"observer-patch/internal/localkafka"
	"observer-patch/test/framework/localtest"
)

// WriteObserverIDs replaces the observer.ids file of each node.
func WriteObserverIDs(nodes []*localkafka.Node, observers ...int32) error {
	for _, node := range nodes {
		if err := renameio.WriteFile(node.IDsPath(), []byte(joinIDs(observers)+"\n"), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// SetObserverIDs calls [WriteObserverIDs], and waits until the responsive nodes have applied the list. It reads their
// log files, because controllers do not report the list in any other way.
func SetObserverIDs(ctx context.Context, c *localtest.Cluster, nodes []*localkafka.Node, observers ...int32) error {
	if err := WriteObserverIDs(nodes, observers...); err != nil {
		return err
	}

	want := "[" + joinIDs(observers) + "]"
	return c.Await(ctx, Patience, "the nodes have read observer.ids", func(context.Context) error {
		for _, node := range nodes {
			if node.ID == localkafka.ZooKeeperID || !node.Responsive() {
				continue
			}

			log, err := os.ReadFile(node.LogPath())
			if err != nil {
				return err
			}
			reports := strings.Split(string(log[node.LogStart():]), node.IDsPath()+": ")
			if !strings.HasPrefix(reports[len(reports)-1], want) {
				return fmt.Errorf("node %d has not logged the list %s", node.ID, want)
			}
		}
		return nil
	})
}

func joinIDs(ids []int32) string {
	var words []string
	for _, id := range slices.Sorted(slices.Values(ids)) {
		words = append(words, fmt.Sprint(id))
	}
	return strings.Join(words, ", ")
}
