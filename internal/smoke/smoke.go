// Package smoke starts a small cluster from a bundle, a tarball, a Kafka home or an image, and checks that its observer
// and its native libraries work on this machine.
//
// Broker 1 is also the controller, broker 2 is the second full replica, and broker 3 is the observer. The observer list
// is in the observer.ids files, which both profiles read.
package smoke

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/renameio/v2"
	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/errkind"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/localkafka/traffic"
	"observer-patch/internal/upstream/versions"
)

const (
	leader   = 1
	follower = 2
	observer = 3
	topic    = "smoke"

	// stopTime is how long writes must stay unacknowledged to count as stopped.
	stopTime = 2 * time.Second
)

// Check is a property that [Run] shows.
type Check string

// The checks, in their order.
const (
	Starts    Check = "start"
	Observes  Check = "observer"
	Codecs    Check = "codecs"
	Promotion Check = "promotion"
)

// Result describes what has run. The brokers have reported all of it.
type Result struct {
	Profile versions.Profile `json:"profile"`
	// Architecture is the JVM's os.arch, such as aarch64 or amd64. Java is its name and version.
	Architecture string `json:"architecture"`
	Java         string `json:"java"`
	// Records counts the acknowledged records that were found on the brokers' disks.
	Records int64   `json:"records"`
	Passed  []Check `json:"passed"`
}

// Run starts the cluster, and calls passed after each check. It stops all processes before it returns. If a check
// fails, the error gives the cause and the path of a log. Otherwise, and if ctx is canceled, no file remains.
func Run(ctx context.Context, artifact Artifact, passed func(Result)) (_ Result, err error) {
	// The nodes run in other directories, and Kafka's scripts split paths at spaces.
	temp, err := filepath.Abs(os.TempDir())
	if err != nil || strings.ContainsAny(temp, " \t\n") {
		return Result{}, errkind.Invalid.Errorf("cannot use %q; set TMPDIR to an absolute path without spaces", os.TempDir())
	}
	dir, err := os.MkdirTemp(temp, "observer-patch-smoke-")
	if err != nil {
		return Result{}, err
	}
	t := &test{dir: filepath.Join(dir, "cluster")}
	defer func() {
		if logs, _ := filepath.Glob(filepath.Join(t.dir, "*", "node.log")); err != nil && ctx.Err() == nil && logs != nil {
			err = errors.Join(explain(err, logs), keepOnlyLogs(dir))
			return
		}
		err = errors.Join(cmp.Or(ctx.Err(), err), os.RemoveAll(dir))
	}()

	if err := os.Mkdir(t.dir, 0o700); err != nil {
		return Result{}, err
	}
	if t.runtime, err = artifact.open(ctx, dir, t.dir); err != nil {
		return Result{}, err
	}
	defer func() { err = errors.Join(err, t.close()) }()

	for _, step := range []struct {
		check Check
		run   func(context.Context) error
	}{{Starts, t.start}, {Observes, t.checkObserver}, {Codecs, t.checkCodecs}, {Promotion, t.checkPromotion}} {
		if err := step.run(ctx); err != nil {
			return t.Result, fmt.Errorf("the check %q has failed: %w", step.check, err)
		}
		t.Passed = append(t.Passed, step.check)
		passed(t.Result)
	}
	return t.Result, nil
}

type test struct {
	Result
	dir      string
	runtime  *runtime
	cluster  *localkafka.Cluster
	producer *traffic.Producer
}

func (t *test) close() (err error) {
	if t.producer != nil {
		t.producer.Close()
	}
	if t.cluster != nil {
		err = t.cluster.Close()
	}
	return errors.Join(err, t.runtime.close())
}

func (t *test) start(ctx context.Context) (err error) {
	spec := localkafka.Spec{
		Mode:     versions.KRaft,
		Brokers:  observer,
		Voters:   1,
		Command:  t.runtime.command,
		Patience: t.runtime.patience(),
		JVMFlags: append(localkafka.LightStartFlags(), "-XshowSettings:properties"),
		Properties: map[string]string{
			"initial.broker.registration.timeout.ms": fmt.Sprint(t.runtime.patience().Milliseconds()),
		},
	}
	if t.runtime.mode == versions.ZK {
		spec.Mode, spec.First = versions.ZK, leader
	}
	if t.runtime.isEmulated { // a broker can be unable to answer for longer than Kafka's timeouts
		for _, key := range []string{"broker.session.timeout.ms", "zookeeper.session.timeout.ms", "replica.lag.time.max.ms"} {
			spec.Properties[key] = "40000"
		}
	}
	if t.cluster, err = localkafka.Start(ctx, spec, t.dir, slog.New(slog.DiscardHandler)); err != nil {
		return err
	}

	log, err := os.ReadFile(t.cluster.Node(leader).LogPath())
	t.Architecture = systemProperty(log, "os.arch")
	t.Java = systemProperty(log, "java.vm.name") + " " + systemProperty(log, "java.runtime.version")
	if err != nil {
		return err
	}
	return t.setObservers(ctx, strconv.Itoa(observer))
}

// systemProperty returns a property from the output of -XshowSettings:properties, or "unknown".
func systemProperty(log []byte, key string) string {
	if found := regexp.MustCompile(`(?m)^\s+` + regexp.QuoteMeta(key) + ` = (.*)$`).FindSubmatch(log); found != nil {
		return string(found[1])
	}
	return "unknown"
}

// setObservers writes the list, and waits until the running brokers report it. It also sets [Result.Profile].
func (t *test) setObservers(ctx context.Context, list string) error {
	for _, broker := range t.cluster.BrokerIDs() {
		file := t.cluster.Node(broker).IDsPath()
		if err := renameio.WriteFile(file, []byte(list+"\n"), 0o644, renameio.IgnoreUmask()); err != nil {
			return err
		}
	}

	const key = "observer.state.node"
	err := t.cluster.AwaitEachBroker(ctx, "the brokers have read observer.ids", func(ctx context.Context, id int32) error {
		resp, err := t.cluster.RequestBroker(ctx, id, &kmsg.DescribeConfigsRequest{
			Resources: []kmsg.DescribeConfigsRequestResource{
				{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(id), ConfigNames: []string{key}},
			},
		})
		if err != nil {
			return err
		}
		state := map[string]string{}
		for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
			if r.ErrorCode != 0 {
				return fmt.Errorf("error code %d", r.ErrorCode)
			}
			for _, entry := range r.Configs {
				state[entry.Name] = lo.FromPtr(entry.Value)
			}
		}

		t.Profile = versions.Profile(state[key+".profile"])
		if reported, hasFile := state[key+".file"]; t.Profile != "" && (!hasFile || strings.Trim(reported, "[]") != list) {
			return fmt.Errorf("its list is %q", reported)
		}
		return nil
	})
	if err == nil && t.Profile == "" {
		return errors.New("the brokers do not run the observer patch; test the output of 'apply', 'tarball', 'image' or " +
			"'install', and not their input")
	}
	return err
}

// checkObserver shows that the observer copies every record, and stays out of the ISR.
func (t *test) checkObserver(ctx context.Context) (err error) {
	if err := t.cluster.CreateTopic(ctx, topic, [][]int32{{leader, follower, observer}}); err != nil {
		return err
	}
	if t.producer, err = traffic.StartProducer(ctx, t.cluster, topic); err != nil {
		return err
	}

	// A broker that is no observer would join the ISR as soon as it has these records.
	const records = 200
	if err := t.producer.AwaitNewRecords(ctx, records); err != nil {
		return err
	}
	if err := t.producer.AwaitCopied(ctx, observer); err != nil {
		return err
	}
	partitions, err := t.cluster.Partitions(ctx, leader, topic)
	if err == nil && slices.Contains(partitions[0].ISR, observer) {
		return fmt.Errorf("the observer, broker %d, is in the ISR %v", observer, partitions[0].ISR)
	}
	return err
}

// codecs lists Kafka's compression codecs, in the order of their IDs from 1 on, with their native libraries.
var codecs = []struct{ name, library string }{
	{"gzip", "libzip"}, {"snappy", "libsnappyjava"}, {"lz4", "liblz4-java"}, {"zstd", "libzstd-jni"},
}

// checkCodecs makes a broker compress a record with each codec, and reads it back.
func (t *test) checkCodecs(ctx context.Context) error {
	for i, codec := range codecs {
		if err := t.checkCodec(ctx, codec.name, uint8(i+1)); err != nil {
			return fmt.Errorf("the broker cannot use %s: %w", codec.name, err)
		}
	}

	// lz4-java silently falls back to slower Java code if its library does not load.
	loaded, err := t.runtime.memoryMap(ctx, t.cluster.Node(leader))
	for _, codec := range codecs[1:] {
		if err == nil && !bytes.Contains(loaded, []byte(codec.library)) {
			return fmt.Errorf("the broker has not loaded %s, the native library of %s; check that its jar has a working "+
				"library for %s", codec.library, codec.name, t.Architecture)
		}
	}
	return err
}

func (t *test) checkCodec(ctx context.Context, name string, id uint8) error {
	err := t.cluster.CreateTopic(ctx, name, [][]int32{{leader}}, "compression.type="+name, "min.insync.replicas=1")
	if err != nil {
		return err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(t.cluster.Node(leader).Addr()), kgo.ConsumeTopics(name),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite(), kgo.RecordRetries(3),
		kgo.RequestTimeoutOverhead(t.runtime.patience()))
	if err != nil {
		return err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(ctx, t.runtime.patience())
	defer cancel()
	value := bytes.Repeat([]byte("a ledger entry; "), 100)
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: name, Value: value}).FirstErr(); err != nil {
		return err
	}
	fetched := client.PollFetches(ctx)
	if err := fetched.Err(); err != nil {
		return err
	}
	if r := fetched.Records(); len(r) == 0 || !bytes.Equal(r[0].Value, value) || r[0].Attrs.CompressionType() != id {
		return errors.New("the record has come back changed, or with another codec")
	}
	return nil
}

// checkPromotion shows that writes stop without the second full replica, resume after a promotion, and lose nothing.
func (t *test) checkPromotion(ctx context.Context) error {
	if err := t.runtime.kill(ctx, t.cluster.Node(follower)); err != nil {
		return err
	}
	if err := t.cluster.AwaitISR(ctx, topic, leader); err != nil {
		return err
	}
	before := t.producer.Acknowledged()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(stopTime):
	}
	if more := t.producer.Acknowledged() - before; more > 0 {
		return fmt.Errorf("%d writes were acknowledged with only one replica in the ISR", more)
	}

	if err := t.setObservers(ctx, ""); err != nil {
		return err
	}
	if err := t.cluster.AwaitISR(ctx, topic, leader, observer); err != nil {
		return err
	}
	if err := t.producer.AwaitNewRecords(ctx, 1); err != nil {
		return err
	}
	err := t.producer.Verify(ctx, leader, observer)
	t.Records = t.producer.Acknowledged()
	return err
}

// javaError matches the line with which the JVM reports an Error, such as a class or a library that it cannot load.
var javaError = regexp.MustCompile(`(?m)\b(?:[a-z]\w*\.)+\w*Error\b[: ].*$|^Error: .*$|^Unrecognized .*$`)

// explain adds to an error the last Java error in the logs, which is usually its cause, and the path of a log.
func explain(err error, logs []string) error {
	summary, _, _ := strings.Cut(err.Error(), "\n") // the rest is a tool's output, which the log has too
	for _, log := range logs {
		text, _ := os.ReadFile(log) // the path is useful even so
		if found := javaError.FindAll(text, 3); found != nil {
			return fmt.Errorf("%s\n  cause: %.400s\n  log:   %s", summary, slices.MaxFunc(found, byLength), log)
		}
	}
	return fmt.Errorf("%s\n  log: %s", summary, logs[0])
}

func byLength(a, b []byte) int { return len(a) - len(b) }

// keepOnlyLogs deletes the unpacked artifact and the brokers' data.
func keepOnlyLogs(dir string) error {
	var errs []error
	for _, pattern := range []string{artifactDir, "cluster/*/data", "cluster/*/*.so"} {
		paths, _ := filepath.Glob(filepath.Join(dir, pattern))
		for _, path := range paths {
			errs = append(errs, os.RemoveAll(path))
		}
	}
	return errors.Join(errs...)
}
