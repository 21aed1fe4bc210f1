// This file runs consumers from several client libraries, so that the tests can check how each handles an offset gap.

package gap

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// reader returns the keys that a running consumer has received so far.
type reader func(require.TestingT) []string

// library starts a read_committed consumer of a topic's only partition. Like Flink or Spark, the consumer has no group,
// and starts from an offset without a leader epoch. It runs until the test ends.
type library func(f framework.Fixture, topic string, offset int64) reader

// libraries returns the client libraries by name.
func libraries(t *testing.T) map[string]library {
	kcat := tier.Program(t, "kcat")

	sarama := filepath.Join(t.TempDir(), "sarama")
	source := framework.RepositoryPath(t, "test/e2e/gap/testdata/sarama")
	framework.Exec(t, "go", "build", "-C", source, "-buildvcs=false", "-o", sarama)

	return map[string]library{
		"franz-go": franzGo,
		"Java": func(f framework.Fixture, topic string, offset int64) reader {
			return java(f, topic, fmt.Sprint(offset))
		},
		"librdkafka": func(f framework.Fixture, topic string, offset int64) reader {
			return keysIn(framework.StartDaemon(f, kcat, "-C", "-q", "-u", "-E", "-f", `\nkey=%k\n`,
				"-b", f.Bootstrap(), "-t", topic, "-p", "0", "-o", fmt.Sprint(offset)).LogPath)
		},
		"sarama": func(f framework.Fixture, topic string, offset int64) reader {
			return keysIn(framework.StartDaemon(f, sarama, f.Bootstrap(), topic, fmt.Sprint(offset)).LogPath)
		},
	}
}

func franzGo(f framework.Fixture, topic string, offset int64) reader {
	client := f.Client(kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset)}}))

	var mu sync.Mutex
	var keys []string
	go func() {
		for f.Context().Err() == nil {
			client.PollFetches(f.Context()).EachRecord(func(r *kgo.Record) {
				mu.Lock()
				defer mu.Unlock()
				keys = append(keys, string(r.Key))
			})
		}
	}()

	return func(require.TestingT) []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(keys)
	}
}

// java runs testdata/Reader.java.
func java(f framework.Fixture, topic, start string) reader {
	log := f.File(fmt.Sprintf("reader-%s-%s.log", topic, start), "")
	source := framework.RepositoryPath(f, "test/e2e/gap/testdata/Reader.java")
	kill, err := f.Cluster.StartClient(log, framework.Stock(f, framework.Version).Stock,
		source, f.Bootstrap(), topic, start)
	require.NoError(f, err)

	f.Cleanup(kill)
	return keysIn(log)
}

// keysIn reads the lines "key=KEY" from the output of a program.
func keysIn(path string) reader {
	return func(t require.TestingT) (keys []string) {
		text, err := os.ReadFile(path)
		require.NoError(t, err)

		for line := range strings.Lines(string(text)) {
			if key, found := strings.CutPrefix(line, "key="); found {
				keys = append(keys, strings.TrimSuffix(key, "\n"))
			}
		}
		return keys
	}
}

// await waits for the last of the keys, and returns all that have been received.
func (r reader) await(f framework.Fixture, keys []string) []string {
	f.Helper()
	last := keys[len(keys)-1]
	f.Await("the reader receives "+last, func(t *assert.CollectT) { require.True(t, slices.Contains(r(t), last)) })
	return r(f)
}

// requireExactly requires the keys once each, in order, and nothing else.
func (r reader) requireExactly(f framework.Fixture, parts ...[]string) {
	f.Helper()
	want := slices.Concat(parts...)
	got := r.await(f, want)
	require.Equal(f, len(want), len(got), "the number of records")
	require.Equal(f, want, got)
}
