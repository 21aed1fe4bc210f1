// Package demo narrates an observer failover on a local cluster.
package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/framework/fault"
	"observer-patch/test/framework/history"
	"observer-patch/test/robustness/check"
	"observer-patch/test/robustness/scenario"
)

// Options configures [Run].
type Options struct {
	Release string
	Mode    release.Mode
	// Classpath lists the jars of every node. Java is the path of the java binary.
	Classpath []string
	Java      string
	// Events, if set, is the file to record the history to.
	Events string
	// Out receives the narration.
	Out io.Writer
}

// rate is the produce rate in records per second.
const rate = 100

// Run starts a cluster, fails two of its zones, and recovers them. All processes are stopped on return. On failure
// the cluster's files are kept, and the error names their directory.
func Run(ctx context.Context, opt Options) (err error) {
	s := narrator{out: opt.Out, began: time.Now()}
	// The demo waits for the observer to join and leave the ISR. How long that takes depends on the machine's load.
	run := scenario.Scenario{ID: "demo", Run: s.run, ExpectedViolations: []string{check.OutOfISR}}
	p := run.NewPlan(opt.Release, opt.Mode)
	p.Topic = "orders"
	p.Assignment = [][]int32{{1, 2, 3, 4}}
	p.Promote = true
	p.Settings["replica.lag.time.max.ms"] = "4000" // demotion takes up to half of this
	p.Settings["broker.session.timeout.ms"] = "3000"
	p.Settings["broker.heartbeat.interval.ms"] = "500"

	dir, err := os.MkdirTemp("", "observer-patch-demo-")
	if err != nil {
		return fmt.Errorf("directory for the cluster: %w", err)
	}
	defer func() {
		if err != nil && ctx.Err() == nil {
			err = fmt.Errorf("%w; the logs of the brokers are in %s", err, dir)
			return
		}
		err = errors.Join(ctx.Err(), os.RemoveAll(dir)) // cancellation supersedes the step's error
	}()
	s.printf("Starting Kafka %s: a controller and 4 brokers, each in a separate zone.", opt.Release)
	s.printf("Failure detection is tuned; with Kafka's defaults, failover takes longer.")
	quiet := slog.New(slog.DiscardHandler)
	c, err := localkafka.Start(ctx, localkafka.Spec{
		Mode:        p.Mode,
		Brokers:     p.Brokers,
		Controllers: p.Controllers,
		Properties:  p.Settings,
		Classpath:   opt.Classpath,
		Java:        opt.Java,
	}, filepath.Join(dir, "cluster"), quiet)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	rec, err := history.NewRecorder(cmp.Or(opt.Events, filepath.Join(dir, "events.jsonl.zst")))
	if err != nil {
		return err
	}
	run.Execute(ctx, p, c, rec, quiet)
	if err := errors.Join(ctx.Err(), rec.Close()); err != nil {
		return err
	}
	if o := run.Evaluate(rec.History(), p); o.Verdict == scenario.Fail {
		return errors.New(o.Reason())
	}
	s.printf("All %d acknowledged records are on all 4 brokers.", countAcked(rec.History()))
	return nil
}

// narrator prints messages prefixed with the elapsed seconds.
type narrator struct {
	out   io.Writer
	began time.Time
}

func (s narrator) printf(format string, args ...any) {
	fmt.Fprintf(s.out, "%4.0f s  %s\n", time.Since(s.began).Seconds(), fmt.Sprintf(format, args...))
}

func (s narrator) run(l *scenario.Lab) {
	l.Produce("demo", rate, 0)
	l.AwaitISRWithout(scenario.Observer)
	l.AwaitWrites()
	s.printf("Broker 4 is an observer: acks=all does not wait for it.")
	s.printState(l)

	l.AwaitISRWithout(scenario.Observer) // on a busy machine, broker 3 may have fallen out of sync during the pause
	killed := time.Now()
	zones := l.Inject(fault.Kill(1, 2))
	s.printf("Zones 1 and 2 are lost. 1 replica is in sync, min.insync.replicas is 2.")
	l.AwaitISRWithout(1, 2)
	l.AwaitWrites()
	s.printf("Writes continue after %.1f s: the observer has joined the ISR.", time.Since(killed).Seconds())
	s.printState(l)

	l.Heal(zones)
	s.printf("Both zones are back, and catch up.")
	l.AwaitISRWithout(scenario.Observer)
	l.AwaitWrites()
	s.printf("Broker 4 is an observer again.")
	s.printState(l)
}

// printState prints the partition state and pauses for the reader.
func (s narrator) printState(l *scenario.Lab) {
	p := l.View()[0]
	slices.Sort(p.ISR)
	fmt.Fprintf(s.out, "        leader: %d   ISR: %s   acknowledged: %d records\n",
		p.Leader, strings.Trim(fmt.Sprint(p.ISR), "[]"), countAcked(l.Rec.History()))
	l.Hold(2 * time.Second)
}

func countAcked(h history.History) int {
	n := 0
	for _, op := range h.Ops() {
		if op.Outcome == history.Acked {
			n++
		}
	}
	return n
}
