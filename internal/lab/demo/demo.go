// Package demo shows on a real cluster what an observer is good for, and says what happens while it happens.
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

	"observer-patch/internal/lab/check"
	"observer-patch/internal/lab/cluster"
	"observer-patch/internal/lab/fault"
	"observer-patch/internal/lab/history"
	"observer-patch/internal/lab/scenario"
	"observer-patch/internal/upstream/release"
)

// Options describe the cluster of a demo.
type Options struct {
	Release string
	Mode    release.Mode
	// Classpath are the jars of every node, Java is the java program.
	Classpath []string
	Java      string
	// Events is a file for the recorded events, empty for none.
	Events string
	// Out takes the story.
	Out io.Writer
}

// rate is how many records the producer sends per second.
const rate = 100

// Run starts a cluster, takes two of its zones away and brings them back. It ends every process that it started, and
// deletes the files unless something went wrong.
func Run(ctx context.Context, opt Options) (err error) {
	s := story{out: opt.Out, began: time.Now()}
	// The demo waits for the observer to join and leave the ISR. How long that takes depends on the machine's load.
	run := scenario.Scenario{ID: "demo", Run: s.tell, Breaks: []string{check.OutOfISR}}
	p := run.NewPlan(opt.Release, opt.Mode)
	p.Topic, p.Assignment, p.Promote = "orders", [][]int32{{1, 2, 3, 4}}, true
	p.Settings["replica.lag.time.max.ms"] = "4000" // an observer leaves the ISR within half of it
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
		err = errors.Join(ctx.Err(), os.RemoveAll(dir)) // what an interrupted step says does not matter
	}()
	s.say("Starting Kafka %s: a controller and 4 brokers, each in a zone of its own.", opt.Release)
	quiet := slog.New(slog.DiscardHandler)
	c, err := cluster.Start(ctx, cluster.Spec{Mode: p.Mode, Brokers: p.Brokers, Controllers: p.Controllers, Properties: p.Settings,
		Classpath: opt.Classpath, Java: opt.Java}, filepath.Join(dir, "cluster"), quiet)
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
	if o := run.JudgeRun(rec.History(), p); o.Verdict == scenario.Fail {
		return errors.New(o.Reason())
	}
	s.say("All %d acknowledged records are on all 4 brokers.", acknowledged(rec.History()))
	return nil
}

// story prints what happens, with the seconds since it began.
type story struct {
	out   io.Writer
	began time.Time
}

func (s story) say(format string, args ...any) {
	fmt.Fprintf(s.out, "%4.0f s  %s\n", time.Since(s.began).Seconds(), fmt.Sprintf(format, args...))
}

func (s story) tell(l *scenario.Lab) {
	l.Produce("demo", rate, 0)
	l.UntilISR(scenario.Observer)
	l.UntilWritten()
	s.say("Broker 4 is an observer: a full copy that no write waits for.")
	s.show(l)

	l.UntilISR(scenario.Observer) // on a busy machine, broker 3 may have fallen out of sync during the pause
	killed := time.Now()
	zones := l.Inject(fault.Kill(1, 2))
	s.say("Zones 1 and 2 are lost. 1 replica is in sync, min.insync.replicas is 2.")
	l.UntilISR(1, 2)
	l.UntilWritten()
	s.say("Writes continue after %.1f s: the observer has joined the ISR by itself.", time.Since(killed).Seconds())
	s.show(l)

	l.Heal(zones)
	s.say("Both zones are back, and catch up.")
	l.UntilISR(scenario.Observer)
	l.UntilWritten()
	s.say("Broker 4 is an observer again.")
	s.show(l)
}

// show prints the partition as it is now, and lets the reader follow.
func (s story) show(l *scenario.Lab) {
	p := l.View()[0]
	slices.Sort(p.ISR)
	fmt.Fprintf(s.out, "        leader: %d   ISR: %s   acknowledged: %d records\n", p.Leader, strings.Trim(fmt.Sprint(p.ISR), "[]"), acknowledged(l.Rec.History()))
	l.Watch(2 * time.Second)
}

func acknowledged(h history.History) int {
	n := 0
	for _, op := range h.Ops() {
		if op.Outcome == history.Acked {
			n++
		}
	}
	return n
}
