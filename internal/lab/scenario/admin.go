package scenario

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/lab/history"
	"observer-patch/internal/lab/probe"
)

func (l *Lab) admin() *kadm.Client {
	adm, err := l.Cluster.Admin()
	l.must(err)
	return adm
}

// Elect asks for an election of every partition until the broker leads it.
func (l *Lab) Elect(how kadm.ElectLeadersHow, broker int32) {
	l.Rec.Mark("elect", int64(how), "0: preferred, 1: unclean")
	l.must(l.Cluster.Await(l.ctx, patience, fmt.Sprintf("broker %d leads", broker), func(ctx context.Context) error {
		others := map[int32]struct{}{}
		for _, p := range l.View() {
			if p.Leader != broker {
				others[p.ID] = struct{}{}
			}
		}
		if len(others) == 0 {
			return nil
		}
		res, err := l.admin().ElectLeaders(ctx, how, kadm.TopicsSet{l.Plan.Topic: others})
		return errors.Join(err, fmt.Errorf("%d partitions had another leader; the election answered %v", len(others), res))
	}))
}

// CreateTopic creates a topic unless it exists, and waits until the brokers serve it; see cluster.Cluster.CreateTopic.
func (l *Lab) CreateTopic(name string, assignment [][]int32, settings ...string) error {
	return l.Cluster.CreateTopic(l.ctx, name, assignment, settings...)
}

// Look records one view of another topic as soon as the brokers know it.
func (l *Lab) Look(topic string) {
	l.must(l.Cluster.Await(l.ctx, patience, "brokers know "+topic, func(ctx context.Context) error {
		v, err := probe.Look(ctx, l.Cluster, l.Rec.Now, history.View{}, topic)
		if err == nil {
			l.Rec.Record(history.Event{View: &v})
		}
		return err
	}))
}

// Controller waits until a node other than the given one is the active controller, and returns it.
func (l *Lab) Controller(other int32) int32 {
	var active int32
	l.must(l.Cluster.Await(l.ctx, patience, "a controller is active", func(ctx context.Context) (err error) {
		active, err = l.Cluster.ActiveController(ctx)
		if err == nil && (active < 0 || active == other) {
			err = errors.New("none yet")
		}
		return err
	}))
	return active
}

// Lines returns how many lines with the text all nodes have logged.
func (l *Lab) Lines(text string) int {
	n := 0
	for _, node := range l.Cluster.Nodes {
		lines, err := node.CountLines(0, text)
		l.must(err)
		n += lines
	}
	return n
}

// SetTopic changes a setting of the plan's topic; an empty value deletes it.
func (l *Lab) SetTopic(name, value string) {
	answers, err := l.admin().AlterTopicConfigs(l.ctx, []kadm.AlterConfig{alter(name, value)}, l.Plan.Topic)
	l.altered(answers, err)
}

// Throttle limits what each leader sends to replicas outside of the ISR, in bytes per second; 0 ends the limit.
// It makes an observer lag while it lives.
func (l *Lab) Throttle(rate int) {
	replicas, value := "*", strconv.Itoa(rate)
	if rate == 0 {
		replicas, value = "", ""
	}
	l.SetTopic("leader.replication.throttled.replicas", replicas)
	answers, err := l.admin().AlterBrokerConfigs(l.ctx, []kadm.AlterConfig{alter("leader.replication.throttled.rate", value)}, l.Cluster.BrokerIDs()...)
	l.altered(answers, err)
}

func alter(name, value string) kadm.AlterConfig {
	if value == "" {
		return kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name}
	}
	return kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value}
}

func (l *Lab) altered(answers []kadm.AlterConfigsResponse, err error) {
	l.must(err)
	for _, a := range answers {
		l.must(a.Err)
	}
}

// Reassign moves partitions of the plan's topic to other brokers and waits until that is complete. A nil
// assignment cancels a move.
func (l *Lab) Reassign(to map[int32][]int32) {
	l.startReassign(to)
	partitions := kadm.TopicsSet{}
	partitions.Add(l.Plan.Topic, slices.Collect(maps.Keys(to))...)
	l.must(l.Cluster.Await(l.ctx, patience, "the reassignment is complete", func(ctx context.Context) error {
		moving, err := l.admin().ListPartitionReassignments(ctx, partitions)
		if err == nil && len(moving[l.Plan.Topic]) > 0 {
			err = fmt.Errorf("still moving: %v", moving.Sorted())
		}
		return err
	}))
}

func (l *Lab) startReassign(to map[int32][]int32) {
	var req kadm.AlterPartitionAssignmentsReq
	for id, replicas := range to {
		if replicas == nil {
			req.CancelAssign(l.Plan.Topic, id)
		} else {
			req.Assign(l.Plan.Topic, id, replicas)
		}
	}
	answers, err := l.admin().AlterPartitionAssignments(l.ctx, req)
	l.must(err)
	l.must(answers.Error())
	l.Rec.Mark("reassign", 0, fmt.Sprint(to))
}

// Roll restarts nodes one at a time on other jars (see Stock and Next), the patched ones of the release for an
// empty name. After each broker it waits until the ISRs are whole but for observers.
func (l *Lab) Roll(jars string, nodes ...int32) {
	for _, id := range nodes {
		stop, cancel := context.WithTimeout(l.ctx, time.Minute)
		err := l.Cluster.Node(id).Stop(stop)
		cancel()
		l.must(err)
		l.must(l.Cluster.Swap(id, jars))
		l.must(l.Cluster.Restart(l.ctx, id))
		l.Log.Info("restarted", "node", id, "jars", jars)
		l.Rec.Mark("restarted", int64(id), jars)
		l.Controller(-1)
		l.Until("everybody but observers is in the ISR", func(p history.Partition) bool {
			return p.Leader >= 0 && !slices.ContainsFunc(p.Replicas, func(b int32) bool { return b != Observer && !slices.Contains(p.ISR, b) })
		})
	}
}
