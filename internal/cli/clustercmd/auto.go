package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/operate"
)

// NewAuto returns the auto command.
func NewAuto(env *cmdutil.Env) *cobra.Command {
	var c connection
	cmd := &cobra.Command{
		Use:   "auto [on|off]",
		Short: "Show or set automatic promotion of observers",
		Long: `Show or set observer.promotion. When it is on, a caught-up observer joins an ISR that falls below
min.insync.replicas, and leaves once enough regular replicas are back in sync. When it is off, failover is
manual, with 'observer-patch promote'.

Requires DESCRIBE_CONFIGS on the cluster, and ALTER_CONFIGS to change the setting.`,
		Example: "  observer-patch auto on --bootstrap-server kafka-1:9092",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 || len(args) == 1 && args[0] != "on" && args[0] != "off" {
				return fmt.Errorf("expected on or off, found %s", strings.Join(args, " "))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return runAuto(cmd.Context(), env, &c, args)
		},
	}
	c.addFlags(cmd.Flags())
	return cmd
}

func runAuto(ctx context.Context, env *cmdutil.Env, c *connection, args []string) error {
	client, s, err := c.connectToChange(ctx, env)
	if err != nil {
		return err
	}
	defer client.Close()
	on := s.Observers.AutoPromotion
	if len(args) == 1 {
		on = args[0] == "on"
		if s, err = operate.SetAuto(ctx, client, on); err != nil {
			return err
		}
	}
	if s.Observers.Unknown || len(args) == 0 && len(s.Missing) > 0 {
		return errors.New(strings.Join(s.Missing, "; "))
	}
	if err := operate.CheckPatched(s); err != nil && on {
		return err
	}
	text := "automatic promotion is off: fail over manually with 'observer-patch promote'"
	if on {
		text = "automatic promotion is on: observers join when an ISR is smaller than min.insync.replicas"
	}
	fmt.Fprintln(env.Out, text)
	if on {
		for _, line := range operate.Uncovered(s) {
			fmt.Fprintln(env.Out, line)
		}
	}
	return nil
}
