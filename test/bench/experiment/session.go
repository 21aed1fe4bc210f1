package experiment

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/bench/idle"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/robustness/lab"
)

// waitTimeout bounds every wait. A consumer with default timeouts can take minutes to leave a site that drops packets.
const waitTimeout = 20 * time.Minute

// Environment is what an experiment runs with.
type Environment struct {
	Conditions
	Kafka localkafka.Distribution
	// ToolClasspath lists the unpatched jars, including Connect and MirrorMaker 2.
	ToolClasspath []string
	// Histories is the directory in which an experiment leaves the history behind its verdict.
	Histories string
	Log       *slog.Logger
}

// NewEnvironment resolves the jars and the JDK of a target, and waits until the machine is idle. It fails if the
// directory dist has no bundle for the target. The caller sets the Origin.
func NewEnvironment(
	ctx context.Context, client *upstream.Client, t versions.Target, dist string, log *slog.Logger,
) (Environment, error) {
	t.Mode = versions.KRaft
	kafka, err := localkafka.FindDistribution(ctx, client, t, dist, "")
	if err != nil {
		return Environment{}, err
	}
	digests, err := lab.Digests(kafka)
	if err != nil {
		return Environment{}, err
	}
	tools, err := client.Artifacts(ctx, t.Release, versions.ExtraClasspath)
	if err != nil {
		return Environment{}, err
	}
	if err := idle.Wait(ctx, log); err != nil {
		return Environment{}, err
	}
	env := Environment{
		Conditions: Conditions{
			Release: t.Release.String(),
			Machine: lab.DescribeHost(),
			Java:    "JDK " + kafka.JDK.Version,
			Profile: t.Profile,
			Jars:    digests,
		},
		Kafka:         kafka,
		ToolClasspath: slices.Clone(kafka.Stock),
		Log:           log,
	}
	for _, jar := range tools {
		env.ToolClasspath = append(env.ToolClasspath, jar.Path)
	}
	return env, nil
}

// session is a running experiment. Like testing.T.Fatal, its methods abort the run on error.
type session struct {
	Data
	env      Environment
	ctx      context.Context
	dir      string
	clusters []*localtest.Cluster
}

type abort struct{ err error }

func check(err error) {
	if err != nil {
		panic(abort{err})
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// Run carries out the experiment. If it fails, the nodes' files are kept, and the error includes their directory.
func (e Experiment) Run(ctx context.Context, env Environment) (_ Data, err error) {
	data := Data{Conditions: env.Conditions, Samples: map[string][]float64{}, Texts: map[string]string{}}
	data.Method = e.method
	maps.Copy(data.Texts, e.settings)
	s := &session{Data: data, env: env, ctx: ctx}
	if s.dir, err = os.MkdirTemp("", "observer-patch-experiment-"); err != nil {
		return Data{}, err
	}
	defer func() {
		for _, c := range s.clusters {
			err = errors.Join(err, c.Close())
		}
		switch r := recover().(type) {
		case nil:
			err = errors.Join(err, os.RemoveAll(s.dir))
		case abort:
			err = fmt.Errorf("%s: %w; see %s", e.Name, r.err, s.dir)
		default:
			panic(r)
		}
	}()
	e.run(s)
	return s.Data, nil
}

// start starts a KRaft cluster with the given cluster defaults, each key=value.
func (s *session) start(spec localtest.Spec, defaults ...string) *localtest.Cluster {
	spec.Mode = versions.KRaft
	launcher := framework.Launcher{Distribution: s.env.Kafka, ArchiveDir: s.dir}
	c := must(launcher.Launch(s.ctx, spec, filepath.Join(s.dir, strconv.Itoa(len(s.clusters))), s.env.Log))
	s.clusters = append(s.clusters, c)
	for _, pair := range defaults {
		name, value, _ := strings.Cut(pair, "=")
		check(c.Configure(s.ctx, map[string]*string{name: &value}))
	}
	check(c.AwaitConvergence(s.ctx))
	return c
}

// startTwoSites starts brokers 1 and 2 in the rack east, and observers 3 and 4 in west, with automatic promotion.
func (s *session) startTwoSites(settings map[string]string, topic string) *localtest.Cluster {
	c := s.start(localtest.Spec{
		Brokers:     4,
		Controllers: 1,
		Properties:  settings,
		Racks:       map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"},
	}, "observer.racks=west", "observer.count=2", "observer.promotion=under-min-isr")
	check(c.CreateTopic(s.ctx, topic, [][]int32{{1, 2, 3, 4}}))
	s.awaitISR(c, topic, 1, 2)
	return c
}

// awaitISR waits until the topic's only partition has this ISR, given in ascending order, and returns its leader.
func (s *session) awaitISR(c *localtest.Cluster, topic string, isr ...int32) (leader int32) {
	check(c.AwaitISR(s.ctx, topic, isr...))
	return must(c.Partitions(s.ctx, isr[0], topic))[0].Leader
}

func (s *session) await(c *localtest.Cluster, what string, cond func() bool) {
	check(c.Await(s.ctx, waitTimeout, what, func(context.Context) error {
		if !cond() {
			return errors.New("not yet")
		}
		return nil
	}))
}

func (s *session) writeFile(name, text string) string {
	path := filepath.Join(s.dir, name)
	check(os.WriteFile(path, []byte(text), 0o644))
	return path
}

// consume passes the values of the topic's only partition to more, until that returns false.
func (s *session) consume(c *localtest.Cluster, topic string, level kgo.IsolationLevel, more func(value string) bool) {
	client := newClient(c, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(level))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.ctx, waitTimeout)
	defer cancel()
	for {
		polled := client.PollFetches(ctx)
		check(polled.Err())
		for r := range polled.RecordsAll() {
			if !more(string(r.Value)) {
				return
			}
		}
	}
}

// newClient returns an idempotent producer with acks=all that neither lingers nor compresses.
func newClient(c *localtest.Cluster, opts ...kgo.Opt) *kgo.Client {
	common := []kgo.Opt{
		kgo.SeedBrokers(c.Addrs()...),
		kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	return must(kgo.NewClient(append(common, opts...)...))
}

// segments returns the paths of a broker's log segments of the topic, by partition and offset.
func segments(c *localtest.Cluster, broker int32, topic string) []string {
	return must(filepath.Glob(filepath.Join(c.Node(broker).DataDir(), topic+"-*", "*.log")))
}

// logSize returns the size of those segments in bytes.
func logSize(c *localtest.Cluster, broker int32, topic string) (size int64) {
	for _, path := range segments(c, broker, topic) {
		size += must(os.Stat(path)).Size()
	}
	return size
}

func readLog(c *localtest.Cluster, broker int32, topic string) (log []byte) {
	for _, path := range segments(c, broker, topic) {
		log = append(log, must(os.ReadFile(path))...)
	}
	return log
}
