// Package demo runs local clusters for people who want to try observers.
//
// [Run] is a scripted demonstration: it kills two brokers, shows the observer joining the ISR, and verifies that no
// record is lost. [Home] manages a practice cluster, which keeps running in the background so that the user can try
// commands on it.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/localkafka/traffic"
	"observer-patch/internal/upstream/versions"
)

// Options configures [Run].
type Options struct {
	Release string
	// Mode is versions.KRaft or versions.ZK.
	Mode  versions.Mode
	Kafka localkafka.Distribution
	// Events, if not nil, receives a [Sample] ten times a second, as JSON Lines.
	Events io.Writer
	// Out receives the description of each step.
	Out io.Writer
}

const (
	topic    = "orders"
	observer = 4
	// waitTimeout limits each wait. It is long, because the demo also runs on busy machines.
	waitTimeout = 4 * time.Minute
)

// Run starts a cluster, kills two of its brokers, and restarts them. All processes are stopped when it returns. On
// failure, the cluster's files are kept, and the error includes their directory.
func Run(ctx context.Context, opt Options) (err error) {
	dir, err := os.MkdirTemp("", "observer-patch-demo-")
	if err != nil {
		return fmt.Errorf("create a directory for the cluster: %w", err)
	}
	defer func() {
		if err != nil && ctx.Err() == nil {
			err = fmt.Errorf("%w; the logs of the brokers are in %s", err, dir)
			return
		}
		err = errors.Join(ctx.Err(), os.RemoveAll(dir)) // cancellation supersedes the step's error
	}()

	d := &demo{out: opt.Out, began: time.Now(), mode: opt.Mode}
	d.say("Starting Kafka %s: 4 brokers, each in a separate rack.", opt.Release)
	d.say("The controller is not among the nodes that will fail.")
	d.say("Failure detection is tuned; with Kafka's defaults, failover takes longer.")
	d.cluster, err = localkafka.Start(ctx, spec(opt), dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.cluster.Close()) }()
	if err := d.createTopic(ctx); err != nil {
		return err
	}
	d.producer, err = traffic.StartProducer(ctx, d.cluster, topic)
	if err != nil {
		return err
	}
	defer d.producer.Close()
	if opt.Events != nil {
		stop := d.record(ctx, opt.Events)
		defer func() { err = errors.Join(err, stop()) }()
	}

	for _, step := range []func(context.Context) error{d.observe, d.loseRacks, d.recoverRacks, d.verify} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func spec(opt Options) localkafka.Spec {
	s := localkafka.Spec{
		Mode:      opt.Mode,
		Brokers:   4,
		Classpath: opt.Kafka.Patched,
		Java:      opt.Kafka.JDK.Tool("java"),
		Properties: map[string]string{
			"replica.lag.time.max.ms":      "4000", // demoting the observer takes up to half of this time
			"broker.session.timeout.ms":    "3000",
			"broker.heartbeat.interval.ms": "500",
		},
	}
	if opt.Mode == versions.KRaft {
		s.Controllers = 1
	} else {
		s.First = observer // the first broker becomes the controller, which must survive
	}
	return s
}

type demo struct {
	out      io.Writer
	began    time.Time
	mode     versions.Mode
	cluster  *localkafka.Cluster
	producer *traffic.Producer
}

func (d *demo) createTopic(ctx context.Context) error {
	defaults := map[string]*string{
		"observer.broker.ids": new(fmt.Sprint(observer)),
		"observer.promotion":  new("under-min-isr"),
	}
	if err := d.cluster.Configure(ctx, defaults); err != nil {
		return err
	}
	if err := d.cluster.AwaitConvergence(ctx); err != nil {
		return err
	}
	return d.cluster.CreateTopic(ctx, topic, [][]int32{{1, 2, 3, observer}})
}

func (d *demo) observe(ctx context.Context) error {
	if err := d.awaitWrites(ctx, 1, 2, 3); err != nil {
		return err
	}
	d.say("Broker 4 is an observer: acks=all does not wait for it.")
	return d.show(ctx)
}

func (d *demo) loseRacks(ctx context.Context) error {
	// On a busy machine, broker 3 may have dropped out of the ISR during the pause. It must be in sync to become the
	// leader.
	if err := d.cluster.AwaitISR(ctx, topic, 1, 2, 3); err != nil {
		return err
	}
	killed := time.Now()
	if err := errors.Join(d.cluster.Node(1).Kill(), d.cluster.Node(2).Kill()); err != nil {
		return err
	}
	d.say("Racks 1 and 2 are lost. 1 replica is in sync, min.insync.replicas is 2.")
	if err := d.awaitWrites(ctx, 3, observer); err != nil {
		return err
	}
	d.say("Writes continue after %.1f s: the observer has joined the ISR.", time.Since(killed).Seconds())
	return d.show(ctx)
}

func (d *demo) recoverRacks(ctx context.Context) error {
	if err := restart(ctx, d.cluster, []int32{1, 2}); err != nil {
		return err
	}
	d.say("Both racks are back, and catch up.")
	if err := d.awaitWrites(ctx, 1, 2, 3); err != nil {
		return err
	}
	d.say("Broker 4 is an observer again.")
	return d.show(ctx)
}

// verify stops the producer, and checks the partition's directory on every broker.
func (d *demo) verify(ctx context.Context) error {
	if err := d.producer.Verify(ctx, d.cluster.BrokerIDs()...); err != nil {
		return err
	}
	d.say("All %d acknowledged records are on all 4 brokers.", d.producer.Acknowledged())
	return nil
}

// awaitWrites waits until the partition has the given ISR, and then until a new record is acknowledged.
func (d *demo) awaitWrites(ctx context.Context, isr ...int32) error {
	if err := d.cluster.AwaitISR(ctx, topic, isr...); err != nil {
		return err
	}
	return d.producer.AwaitNewRecords(ctx, 1)
}

// say prints a message, prefixed with the seconds since the demo began.
func (d *demo) say(format string, args ...any) {
	fmt.Fprintf(d.out, "%4.0f s  %s\n", time.Since(d.began).Seconds(), fmt.Sprintf(format, args...))
}

// show prints the state of the partition, and pauses for the reader.
func (d *demo) show(ctx context.Context) error {
	var s Sample
	err := d.cluster.Await(ctx, waitTimeout, "the observer describes the topic", func(ctx context.Context) (err error) {
		s, err = d.sample(ctx)
		return err
	})
	if err != nil {
		return err
	}
	isr := strings.Trim(fmt.Sprint(s.ISR), "[]")
	fmt.Fprintf(d.out, "        leader: %d   ISR: %s   acknowledged: %d records\n", s.Leader, isr, s.Acknowledged)
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(2 * time.Second):
		return nil
	}
}
