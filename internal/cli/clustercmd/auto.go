package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/status"
)

// policies maps the arguments of auto to promotion policies.
var policies = map[string]kafka.Policy{
	"off":              kafka.Manual,
	"none":             kafka.Manual,
	"on":               kafka.UnderMinISR,
	"under-min-isr":    kafka.UnderMinISR,
	"under-replicated": kafka.UnderReplicated,
}

var policyText = map[kafka.Policy]string{
	kafka.Manual:          "off: fail over manually with " + advice.Step{Kind: advice.Promote}.String(),
	kafka.UnderMinISR:     "on: observers join when an ISR is smaller than min.insync.replicas",
	kafka.UnderReplicated: "on: observers join when an ISR is smaller than the number of full replicas",
}

type autoOptions struct {
	connection
	approval
	topics []string
	racks  []string
}

// NewAuto returns the auto command.
func NewAuto(env *cmdutil.Env) *cobra.Command {
	var o autoOptions
	cmd := &cobra.Command{
		Use:   "auto [on | off | POLICY] [--rack RACK] [--topic TOPIC]",
		Short: "Show or set automatic promotion of observers",
		Long: `Show or set observer.promotion, which decides when caught-up observers join an ISR. They leave once enough
full replicas are back in sync.

  none (off)           failover is manual, with 'observer-patch promote'
  under-min-isr (on)   when the ISR is smaller than min.insync.replicas
  under-replicated     when the ISR is smaller than the number of full replicas

Under any policy, all observers join a partition that has fewer full replicas than min.insync.replicas.
A topic's own policy overrides the cluster default until 'observer-patch reset' removes it.

Requires DESCRIBE_CONFIGS on the cluster, and ALTER_CONFIGS to change the setting.`,
		Example: `  observer-patch auto on --bootstrap-server kafka-1:9092
  observer-patch auto under-replicated --topic payments`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 || len(args) == 1 && policies[args[0]] == "" {
				return fmt.Errorf("expected on, off, none, under-min-isr or under-replicated, found %s", strings.Join(args, " "))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return runAuto(cmd.Context(), env, &o, args)
		},
	}
	o.connection.addFlags(cmd.Flags())
	o.approval.addFlags(cmd.Flags())
	cmd.Flags().StringSliceVar(&o.topics, "topic", nil, "show or change only this topic; repeatable, requires KRaft")
	cmd.Flags().StringSliceVar(&o.racks, "rack", nil, "like --topic, for each existing topic that this rack observes")
	return cmd
}

func runAuto(ctx context.Context, env *cmdutil.Env, o *autoOptions, args []string) error {
	client, s, err := o.connectToChange(ctx, env)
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
	on := false
	if len(args) == 1 {
		on = policies[args[0]] != kafka.Manual
		s, err = o.setPolicy(ctx, env, client, s, topics, policies[args[0]])
		if err != nil || o.dryRun {
			return err
		}
	}
	if s.Observers.Unknown || len(args) == 0 && len(s.Missing) > 0 {
		return errors.New(strings.Join(s.Missing, "; "))
	}
	shown := topics
	if len(topics) == 0 {
		inherits := func(topic string) bool { return s.Observers.Own(topic).Promotion == "" }
		shown = append([]string{kafka.ClusterDefault}, slices.DeleteFunc(s.Observers.Overrides(), inherits)...)
	}
	var lines []string
	for _, topic := range shown {
		policy := s.Observers.Of(topic).Promotion
		subject := "automatic promotion"
		if topic != kafka.ClusterDefault {
			subject += " of " + topic
		}
		on = on || policy != kafka.Manual
		lines = append(lines, subject+" is "+policyText[policy])
	}
	if err := operate.CheckPatched(s); err != nil && on {
		return err
	}
	risk := status.NewQuorum(s, nil).FailoverRisk()
	if on && risk != "" {
		lines = append(lines, risk)
	}
	lines = append(lines, operate.Uncovered(s, topics)...)
	_, err = fmt.Fprintln(env.Out, strings.Join(lines, "\n"))
	return err
}

// setPolicy returns a snapshot in which the brokers have applied the policy, unless this is a dry run.
func (o *autoOptions) setPolicy(
	ctx context.Context, env *cmdutil.Env, client *kafka.Client, s *kafka.Snapshot, topics []string, policy kafka.Policy,
) (*kafka.Snapshot, error) {
	if s.Observers.Unknown {
		return nil, errors.New(strings.Join(s.Missing, "; "))
	}
	p := operate.PlanPolicy(topics, policy)
	if o.dryRun {
		for _, key := range slices.Sorted(maps.Keys(p.Config)) {
			fmt.Fprintf(env.Out, "%s: %s -> %s\n", key, cmp.Or(s.Observers.Configs[key], "not set"), policy)
		}
	}
	accepted, proceed, err := o.approve(ctx, env, s, p)
	if !proceed {
		return nil, err
	}
	if err := safety.Apply(ctx, client, p, accepted); err != nil {
		return nil, err
	}
	return safety.AwaitConfig(ctx, client, p.Config)
}
