package observerctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/textutil"
)

// policies maps the arguments of policy to promotion policies.
var policies = map[string]kafka.Policy{
	"off":              kafka.Manual,
	"none":             kafka.Manual,
	"on":               kafka.UnderMinISR,
	"under-min-isr":    kafka.UnderMinISR,
	"under-replicated": kafka.UnderReplicated,
	"always":           kafka.Always,
}

var policyText = map[kafka.Policy]string{
	kafka.Manual:          "off: in an outage, turn it on, or let 'observerctl watch --promote' do that",
	kafka.UnderMinISR:     "on: observers join when an ISR is smaller than min.insync.replicas",
	kafka.UnderReplicated: "on: observers join when an ISR is smaller than the number of full replicas",
	kafka.Always:          "always: observers stay in the ISRs, and acks=all waits for them",
}

// limitFlag is a duration that can be "off", which is 0. It implements pflag.Value.
type limitFlag kafka.Value[time.Duration]

func (*limitFlag) Type() string { return "limit" }

func (f *limitFlag) String() string {
	if !f.Known {
		return ""
	}
	return f.Value.String()
}

func (f *limitFlag) Set(text string) error {
	limit, err := time.ParseDuration(text)
	valid := err == nil && kafka.MinLimit <= limit && limit <= kafka.MaxLimit && limit%time.Millisecond == 0
	if !valid && text != "off" {
		return errors.New("expected off, or whole milliseconds from 1s to 277h, such as 10s")
	}
	*f = limitFlag(kafka.Known(limit))
	return nil
}

type policyOptions struct {
	changer
	topics  []string
	racks   []string
	request operate.SettingsRequest
}

// NewPolicy returns the policy command.
func NewPolicy(env *cmdutil.Env) *cobra.Command {
	var o policyOptions
	cmd := &cobra.Command{
		Use:   "policy [on | off | POLICY] [--topic TOPIC]",
		Short: "Show or set promotion, the lag limit and the lease",
		Long: `Show or change the observer settings of the cluster or of a topic. POLICY determines when caught-up
observers automatically join the ISR:

  none (off)           only if the partition is assigned too few full replicas
  under-min-isr (on)   when the ISR is smaller than min.insync.replicas
  under-replicated     when the ISR is smaller than the number of full replicas
  always               at all times, for tools that wait for a complete ISR

--topic, --rack, --max-lag and --lease require the full profile of the patch.

--max-lag limits how much data a failover can lose. A leader rejects acks=all writes while all replicas at the
remote site are further behind than this. If there is only one such replica, restarting it stops writes.

--lease lets you fail over without stopping the old leaders yourself. A leader rejects requests once it has been
cut off from the controllers and from at least one replica for this long. As a result, losing the quorum and one
broker stops reads and writes. Use a lease only with KRaft, and never with metadata.max.idle.interval.ms=0.

Requires the ACLs of 'observerctl status', and ALTER_CONFIGS on the cluster to change a setting.`,
		Example: `  observerctl policy on --bootstrap-server kafka-1:9092
  observerctl policy under-replicated --topic payments
  observerctl policy --max-lag 10s --lease 9s`,
		ValidArgs: slices.Sorted(maps.Keys(policies)),
		Args: func(_ *cobra.Command, args []string) error {
			isUnknown := len(args) == 1 && policies[args[0]] == ""
			if len(args) > 1 || isUnknown {
				return fmt.Errorf("expected on, off, none, under-min-isr, under-replicated or always, found %s",
					strings.Join(args, " "))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				o.request.Promotion = policies[args[0]]
			}
			return o.report(env, func(env *cmdutil.Env) error { return runPolicy(cmd.Context(), env, &o) })
		},
	}

	o.ShortTimeouts = true
	o.AddFlags(cmd)
	cmd.Flags().StringSliceVar(&o.topics, "topic", nil, "show or change only this topic; repeatable, requires KRaft")
	cmd.Flags().StringSliceVar(&o.racks, "rack", nil, "select the topics that have observers in this rack")
	cmd.Flags().Var((*limitFlag)(&o.request.MaxLag), "max-lag", "set observer.max.lag.ms to `DURATION`, or off")
	cmd.Flags().Var((*limitFlag)(&o.request.Lease), "lease", "set observer.lease.ms to `DURATION`, or off")
	cmd.AddCommand(newPolicyReset(env))
	return cmd
}

func runPolicy(ctx context.Context, env *cmdutil.Env, o *policyOptions) error {
	client, s, err := o.ConnectIf(ctx, env, orRepairable(operate.CheckPatch))
	if err != nil {
		return err
	}
	defer client.Close()

	topics := o.topics
	for _, rack := range o.racks {
		observed, err := operate.ObservedBy(s, rack)
		if err != nil {
			return err
		}
		topics = append(topics, observed...)
	}

	slices.Sort(topics)
	topics = slices.Compact(topics)
	if len(topics) > 0 {
		if err := operate.CheckTopics(s, topics); err != nil {
			return err
		}
	}

	changes := o.request != operate.SettingsRequest{}
	if changes {
		s, err = o.apply(ctx, env, client, s, topics)
		if err != nil || o.DryRun {
			return err
		}
	}
	if err := operate.CheckRepair(s, nil); err != nil && !changes {
		return err
	}
	isIncomplete := !changes && len(s.Missing) > 0
	if s.Observers.Unknown || isIncomplete {
		return errors.New(strings.Join(s.Missing, "; "))
	}

	o.outcome.Policies = policiesOf(s, topics)
	lines, promotes := describeSettings(s, topics, o.request)
	if risk := status.NewQuorum(s, nil).FailoverRisk(); promotes && risk != "" {
		lines = append(lines, risk)
	}
	if !changes || o.request.Promotion != "" {
		lines = append(lines, operate.Uncovered(s, topics)...)
	}

	cmdutil.PrintLines(env, slices.Concat(lines, health.ClocksOf(s).Warnings()))
	if !changes { // For a change, the plan has already printed these warnings.
		cmdutil.PrintLines(env, operate.SettingCosts(s, topics))
	}
	return nil
}

// Policy contains the effective settings of a topic. A value of 0 means that the setting is off.
type Policy struct {
	// Topic is empty for the cluster's defaults.
	Topic     string       `json:"topic,omitempty"`
	Promotion kafka.Policy `json:"promotion"`
	MaxLagMs  int64        `json:"maxLagMs"`
	LeaseMs   int64        `json:"leaseMs"`
}

// policiesOf returns the settings of the topics or, if there are none, the defaults and all overrides.
func policiesOf(s *kafka.Snapshot, topics []string) []Policy {
	o := &s.Observers
	if len(topics) == 0 {
		topics = append([]string{kafka.ClusterDefault}, slices.DeleteFunc(o.Overrides(), s.MayHide)...)
	}

	return lo.Map(topics, func(topic string, _ int) Policy {
		settings := o.Of(topic)
		return Policy{
			Topic:     topic,
			Promotion: settings.Promotion,
			MaxLagMs:  settings.MaxLag.Value.Milliseconds(),
			LeaseMs:   settings.Lease.Value.Milliseconds(),
		}
	})
}

// describeSettings returns a line for each setting of the topics. Without topics, it describes the cluster defaults and
// all overrides. If r requests changes, only the changed settings are described. promotes reports whether any of the
// described policies enables automatic promotion.
func describeSettings(s *kafka.Snapshot, topics []string, r operate.SettingsRequest) (lines []string, promotes bool) {
	o := &s.Observers
	showsAll := r == operate.SettingsRequest{}
	changed := map[kafka.Setting]bool{
		kafka.SettingPromotion: r.Promotion != "",
		kafka.SettingMaxLag:    r.MaxLag.Known,
		kafka.SettingLease:     r.Lease.Known,
	}

	add := func(setting kafka.Setting, name string, describe func(kafka.ObserverSettings) string) {
		if !showsAll && !changed[setting] {
			return
		}

		shown := topics
		if len(topics) == 0 {
			overriding := lo.Filter(o.Overrides(), func(topic string, _ int) bool {
				return o.Sets(topic, setting) && !s.MayHide(topic)
			})
			shown = append([]string{kafka.ClusterDefault}, overriding...)
		}

		for _, topic := range shown {
			subject := name
			if topic != kafka.ClusterDefault {
				subject += " of " + topic
			}
			lines = append(lines, subject+" is "+describe(o.Of(topic)))
		}
	}

	add(kafka.SettingPromotion, "automatic promotion", func(s kafka.ObserverSettings) string {
		promotes = promotes || s.Promotion != kafka.Manual
		return policyText[s.Promotion]
	})
	if !s.Features().Settings {
		return lines, promotes
	}

	add(kafka.SettingMaxLag, "the lag limit", func(s kafka.ObserverSettings) string {
		return describeLimit(s.MaxLag.Value, "acks=all writes are rejected while all remote copies are further behind")
	})

	add(kafka.SettingLease, "the lease", func(s kafka.ObserverSettings) string {
		return describeLimit(s.Lease.Value, "an isolated leader rejects client requests after that time")
	})

	return lines, promotes
}

func describeLimit(limit time.Duration, effect string) string {
	if limit == 0 {
		return "off"
	}
	return limit.String() + ": " + effect
}

// apply stores the requested settings. Unless this is a dry run, the returned snapshot contains the configuration that
// the brokers have applied.
func (o *policyOptions) apply(
	ctx context.Context, env *cmdutil.Env, client *kafka.Client, s *kafka.Snapshot, topics []string,
) (*kafka.Snapshot, error) {
	plan, err := operate.NewSettingsPlan(client, s, topics, o.request)
	if err != nil {
		return nil, err
	}

	plan.Question = "Change these settings?"
	plan.Show = func() error {
		printUpdates(env, s, plan.Safety.Config)
		cmdutil.PrintLines(env, operate.PolicyWarnings(s, &plan.After, topics, o.request.Promotion))
		if o.request.MaxLag.Known || o.request.Lease.Known {
			cmdutil.PrintLines(env, operate.SettingCosts(&plan.After, topics))
		}
		return nil
	}

	_, err = o.Runner.Run(ctx, client, s, plan.Plan)
	if len(plan.Unconfirmed) > 0 {
		fmt.Fprintf(env.Out, "The lease is not confirmed by %s. Until all replicas are running and fetching, "+
			"a failover can still require --fenced.\n", textutil.Brokers(plan.Unconfirmed))
	}
	return &plan.After, err
}

func printUpdates(env *cmdutil.Env, s *kafka.Snapshot, updates kafka.ConfigUpdates) {
	const unset = "not set"
	for _, key := range slices.Sorted(maps.Keys(updates)) {
		if strings.HasPrefix(key, kafka.NotePrefix) {
			continue
		}
		before := cmp.Or(s.Observers.Configs[key], unset)
		after := unset
		if updates[key] != nil {
			after = *updates[key]
		}
		fmt.Fprintf(env.Out, "%s: %s -> %s\n", key, before, after)
	}
}

// orRepairable relaxes a check of the patch for a command that can replace an invalid setting. The command must call
// [operate.CheckRepair] with its updates.
func orRepairable(checkPatch func(*kafka.Snapshot) error) func(*kafka.Snapshot) error {
	return func(s *kafka.Snapshot) error {
		if err := checkPatch(s); !errors.Is(err, operate.ErrAmbiguous) {
			return err
		}
		return nil
	}
}
