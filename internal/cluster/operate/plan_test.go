package operate_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/test/framework/kafkatest"
)

// sites has no observer configuration.
const sites = `text-file
broker 1 a
broker 2 a
broker 4 c
broker 5 c
x-0 replicas=1,2,4,5
y-0 replicas=1,2,4,5
`

// planCommand plans the arguments of a command, such as "promote 4 --topic x".
func planCommand(t *testing.T, s *kafka.Snapshot, args []string) (operate.Change, error) {
	t.Helper()
	var r operate.Request
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.StringSliceVar(&r.Racks, "rack", nil, "")
	f.StringSliceVar(&r.Topics, "topic", nil, "")
	f.BoolVar(&r.DefaultOnly, "default-only", false, "")
	f.BoolVar(&r.IgnoreFile, "ignore-file", false, "")
	f.String("only", "", "")
	invalid := f.Bool("invalid", false, "")
	wholeRack := f.Bool("whole-rack", false, "")
	require.NoError(t, f.Parse(args))
	for _, word := range f.Args()[1:] {
		id, err := strconv.Atoi(word)
		require.NoError(t, err)
		r.Brokers = append(r.Brokers, int32(id))
	}
	switch f.Arg(0) {
	case "promote":
		return operate.PlanPromotion(s, r)
	case "demote":
		return operate.PlanDemotion(s, r)
	case "elect":
		p, err := operate.PlanUnclean(s, operate.PlanElections(s), *wholeRack)
		return operate.Change{Updates: p.Config}, err
	}
	return operate.PlanReset(s, r.Topics, []kafka.Setting{kafka.SettingIDs, kafka.SettingRacks}, *invalid)
}

const (
	unknownRack = "\nbroker 6 ? dead"
	divergedX   = "\nx-1 replicas=1,2,4 isr=1,2 ends=1:5,4:9 diverged=4:3"
	leaderlessY = "\ny-1 replicas=6,4 isr=6 leader=none ends=4:9"
	outsideISR  = "\nx-1 replicas=1,2,4,5 isr=1,2"
)

func TestPlannedUpdates(t *testing.T) {
	for _, c := range []struct{ config, command, updates string }{
		{"racks=c", "promote --rack c", "racks="},
		{"racks=c", "promote 4", "broker.ids=5 racks="},
		{"racks=c\nbroker 6 c dead", "promote 4", "broker.ids=5,6 racks="},
		{"racks=c" + unknownRack, "promote --rack c", "racks="},
		{"racks=c broker.ids=2" + unknownRack, "promote 2", "broker.ids="},
		{"broker.ids=2,4,6" + unknownRack, "promote --rack c", "broker.ids=2,6"},
		{"racks=c,typo", "promote --rack typo", "racks=c"},
		{"racks=c broker.ids=2", "promote 2 --topic x", "topic.x.racks=c"},
		{"racks=c", "promote --rack c --topic x,y", "topic.x.broker.ids= topic.y.broker.ids="},
		{"racks=c", "promote 1 --topic x", ""},
		{"broker.ids=4 topic.x.broker.ids=4,5 topic.y.racks=a", "promote 4", "broker.ids= topic.x.broker.ids=5"},
		{"broker.ids=4 topic.x.broker.ids=4,5", "promote 4 --default-only", "broker.ids="},
		{"topic.x.broker.ids=4,5" + outsideISR, "promote 4", "topic.x.broker.ids=5"},
		{"broker.ids=4" + divergedX, "promote 4 --topic y", "topic.y.broker.ids="},
		{outsideISR, "promote 1", ""},
		{outsideISR, "promote 4 --ignore-file", "broker.ids="},
		{outsideISR, "demote 4 5", "broker.ids=4,5"},
		{outsideISR, "demote 4 --ignore-file", "broker.ids=4"},
		{outsideISR, "demote 4 --topic y", "topic.y.broker.ids=4"},
		{"racks=c", "demote 4 --topic x", ""},
		{"racks=c", "demote 2 --topic x", "topic.x.broker.ids=2 topic.x.racks=c"},
		{"topic.x.racks=a", "demote --rack c", "racks=c"},
		{"broker.ids=4,6" + unknownRack, "demote --rack c", "broker.ids=6 racks=c"},
		{"broker.ids=4,5\nzookeeper", "promote --rack c", "broker.ids="},
		{"topic.x.racks=a topic.x.racks.racks=a topic.x.count=1", "reset --topic x", "-topic.x.racks"},
		{"topic.gone.racks=a", "reset --topic gone", "-topic.gone.racks"},
		{"racks=c topics=x count=many", "reset --invalid", "-count -topics"},
		{"broker.ids=4,5" + unknownRack + leaderlessY + divergedX, "elect", "topic.y.broker.ids=5"},
		{"broker.ids=4,5\nzookeeper" + unknownRack + leaderlessY, "elect", "broker.ids=5"},
		{"racks=c\nbroker 6 a dead" + leaderlessY, "elect", "topic.y.broker.ids=5"},
		{"racks=c" + unknownRack + leaderlessY, "elect", "topic.y.broker.ids="},
		{"racks=c" + unknownRack + leaderlessY, "elect --whole-rack", "topic.y.broker.ids="},
		{"broker.ids=4" + unknownRack + leaderlessY + " removing=6", "elect", "topic.y.broker.ids="},
	} {
		change, err := planCommand(t, kafkatest.Snapshot(t, sites+"config "+c.config), strings.Fields(c.command))
		require.NoError(t, err, c)
		var got []string
		for key, value := range change.Updates {
			key = strings.TrimPrefix(key, "observer.")
			if value == nil {
				got = append(got, "-"+key)
			} else {
				got = append(got, key+"="+*value)
			}
		}
		assert.ElementsMatch(t, strings.Fields(c.updates), got, c)
	}
}

func TestPlanRefusals(t *testing.T) {
	for _, c := range []struct{ config, command, refusal string }{
		{"racks=c" + unknownRack, "promote 4", "rack of offline broker 6. Start the offline brokers, or promote the whole"},
		{"racks=c" + unknownRack + "\ny-1 replicas=1,6 isr= leader=none", "promote --rack c", "replica of y-1"},
		{"racks=c" + divergedX, "promote --rack c", "broker 4 has records of x-1"},
		{"racks= topic.x.racks=c" + divergedX, "reset --topic x", "broker 4 has records of x-1"},
		{"broker.ids=4\nzookeeper" + unknownRack + leaderlessY + divergedX, "elect", "broker 4 has records of x-1"},
		{outsideISR, "promote 4", "broker 4 may be listed in the brokers' observer.ids file"},
		{outsideISR, "promote 4 --topic x", "observer.ids file"},
		{outsideISR, "demote 4", "it may list broker 5"},
		{"promotion=under-min-isr\nx-1 replicas=1,2,4 isr=1,4", "demote 2", "it may list brokers 1 and 4"},
		{"racks=c", "demote --rack a --topic x", "no other broker is running"},
		{"", "demote --rack C", `no broker is known to be in rack "C"; the cluster reports a and c`},
		{"\nbroker 6 a,c", `demote --rack "a,c"`, "cannot be stored"},
		{"\nzookeeper", "demote --rack c", "'observer-patch demote 4 5'"},
		{"\nzookeeper", "demote 4 --topic x", "require KRaft"},
		{"\nmissing observers: timeout", "reset --invalid", "cannot be read"},
	} {
		s := kafkatest.Snapshot(t, sites+"config "+c.config)
		change, err := planCommand(t, s, strings.Fields(c.command))
		err = cmp.Or(err, safety.Refuse(safety.Losses(s, safety.Plan{Config: change.Updates})))
		require.ErrorContains(t, err, c.refusal, c)
		assert.Equal(t, errkind.Refused, errkind.Of(err), c)
	}
}

// In any configuration, a command changes exactly the requested roles, and its undo restores them. That includes
// offline broker 6, whose rack the planner may not know.
func TestChangesAreExactAndReversible(t *testing.T) {
	truth := kafkatest.Snapshot(t, sites+"broker 6 c")
	changed := 0
	for seed := range uint64(3_000) {
		random := rand.New(rand.NewPCG(seed, 2))
		pick := func(options ...string) string { return options[random.IntN(len(options))] }
		text := sites + "broker 6 " + pick("c", "?") + " dead\nconfig racks="
		for _, scope := range []string{" ", " topic.x.", " topic.y."} {
			text += pick("", scope+"racks="+pick("", "c")) + pick("", scope+"broker.ids="+pick("", "2", "4", "2,4,5"))
		}
		s := kafkatest.Snapshot(t, text)
		verb := pick("promote", "demote")
		r := operate.Request{
			Brokers: [][]int32{nil, {2}, {4}, {2, 5}}[random.IntN(4)],
			Racks:   strings.Fields(pick("", "c")), Topics: strings.Fields(pick("", "x", "x y")),
		}
		step := r.Step(advice.Kind(verb))
		change, err := planCommand(t, s, step.Args(advice.Connection{}))
		at := fmt.Sprint(text, "\n", step, "\nundo: ", change.Undo)
		if err != nil {
			require.ErrorContains(t, err, "does not report the rack", at)
			continue
		}
		changed += min(1, len(change.Updates))
		truth.Observers = change.After
		for _, step := range change.Undo {
			undo, err := planCommand(t, truth, step.Args(advice.Connection{}))
			require.NoError(t, err, at)
			truth.Observers = undo.After
		}
		for _, topic := range []string{"x", "y", "future"} {
			addressed := slices.Contains(r.Topics, topic) ||
				len(r.Topics) == 0 && (verb == "promote" || !s.Observers.Own(topic).List.Known)
			for _, b := range truth.Brokers {
				want := s.Observers.Of(topic).List.Value.Contains(b)
				require.Equal(t, want, truth.Listed(topic, b.ID), "after undo, %s on %d: %s", topic, b.ID, at)
				if addressed && (slices.Contains(r.Brokers, b.ID) || slices.Contains(r.Racks, b.Rack)) {
					want = verb == "demote"
				}
				require.Equal(t, want, change.After.Of(topic).List.Value.Contains(b), "%s on %d: %s", topic, b.ID, at)
			}
		}
	}
	require.Greater(t, changed, 1_000)
}
