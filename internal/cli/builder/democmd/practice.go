package democmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/cluster/contexts"
	"observer-patch/internal/demo"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/versions"
)

// withHome adapts run to cobra's RunE, and passes it the state directory of the practice cluster, which is the local
// cluster that 'demo up' starts.
func withHome(run func(context.Context, demo.Home, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := checkLinux(); err != nil {
			return err
		}

		home, err := demo.FindHome()
		if err != nil {
			return err
		}
		return run(cmd.Context(), home, args)
	}
}

func brokersOrRacks(_ *cobra.Command, args []string) error {
	if len(args) == 0 {
		return errors.New("expected a broker's ID or a rack; 'observer-patch demo status' lists them")
	}
	return nil
}

func newUp(env *cmdutil.Env) *cobra.Command {
	var topology, profile string
	cmd := &cobra.Command{
		Use:   "up [VERSION]",
		Short: "Start a local cluster to practice on, and leave it running",
		Long: `Start a practice cluster of four patched brokers and a controller in the background, and create the
observerctl context "demo". The cluster needs 3 GB of memory, and listens on 127.0.0.1 without authentication.

A producer writes to the topic "orders". Run 'observerctl protect' to add observers. The topologies are:

  two-sites   brokers 1 and 2 in rack east host the topics; 3 and 4 are in west
  3+1         brokers 1 to 3 in racks a, b and c host the topics; 4 is in d`,
		Example: `  observer-patch demo up
  observer-patch demo up --topology 3+1
  observer-patch demo up --profile full`,
		Args: cobra.MaximumNArgs(1),
		RunE: withHome(func(ctx context.Context, home demo.Home, args []string) error {
			return runUp(ctx, env, home, versionOf(args), demo.Topology(topology), versions.Profile(profile))
		}),
	}
	cmd.Flags().StringVar(&topology, "topology", string(demo.TwoSites), "two-sites or 3+1")
	cmd.Flags().StringVar(&profile, "profile", string(versions.Minimal), "minimal, or full to practice a site failover")
	return cmd
}

func runUp(
	ctx context.Context, env *cmdutil.Env, home demo.Home, version string, topology demo.Topology,
	profile versions.Profile,
) error {
	if topology != demo.TwoSites && topology != demo.ThreePlusOne {
		return errkind.Invalid.Errorf("--topology %q: expected %s or %s", topology, demo.TwoSites, demo.ThreePlusOne)
	}
	if !slices.Contains(versions.Profiles, profile) {
		return errkind.Invalid.Errorf("--profile %q: expected %s or %s", profile, versions.Minimal, versions.Full)
	}

	prepared, err := prepare(ctx, env, version, profile)
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}

	fmt.Fprintf(env.Err, "Starting Kafka %s with the %s profile. This takes up to a minute.\n", prepared.Release, profile)
	config := demo.Config{Topology: topology, Classpath: prepared.Kafka.Patched, Java: prepared.Kafka.JDK.Tool("java")}
	state, err := home.Up(ctx, config, exec.Command(self, "demo", "supervise"))
	if err != nil {
		return err
	}

	if err := printNodes(env.Out, state); err != nil {
		return err
	}
	_, err = fmt.Fprintf(env.Out, `
A producer writes to the topic orders, and the group billing reads it.
To use the cluster in this shell:  export %s=%s
To remove it:                      observer-patch demo down
`, contexts.ContextVariable, demo.ContextName)
	return err
}

func newStatus(env *cmdutil.Env) *cobra.Command {
	var format cli.Format
	cmd := &cobra.Command{
		Use:     "status",
		Short:   "Show the nodes and the traffic of the practice cluster",
		Example: "  observer-patch demo status",
		Args:    cobra.NoArgs,
		RunE: withHome(func(ctx context.Context, home demo.Home, _ []string) error {
			state, err := home.Status(ctx)
			if err != nil {
				return err
			}
			if done, err := format.EncodeJSON(env.Out, state); done {
				return err
			}

			if err := printNodes(env.Out, state); err != nil {
				return err
			}
			_, err = fmt.Fprintf(env.Out, "\n%s\nThe logs are in %s.\n", describeTraffic(state), home.NodesDir())
			return err
		}),
	}
	format.AddFlag(cmd)
	return cmd
}

func newStop(env *cmdutil.Env) *cobra.Command {
	var loseRecords bool
	cmd := &cobra.Command{
		Use:   "stop (BROKER | RACK)...",
		Short: "Kill brokers of the practice cluster",
		Long: `Kill brokers as a crash would. Their data stays on disk.

To practice a failover that loses records, stop all in-sync replicas with --lose-records. 'observerctl failover'
needs a cluster from 'demo up --profile full'.`,
		Example: "  observer-patch demo stop 1\n  observer-patch demo stop east --lose-records",
		Args:    brokersOrRacks,
		RunE: withHome(func(ctx context.Context, home demo.Home, targets []string) error {
			fmt.Fprintln(env.Err, "The controller takes about 15 seconds to notice a killed broker.")
			state, err := home.Stop(ctx, targets, loseRecords)
			if err != nil {
				return err
			}
			return printNodes(env.Out, state)
		}),
	}
	cmd.Flags().BoolVar(&loseRecords, "lose-records", false, "make the surviving brokers miss some acknowledged records")
	return cmd
}

func newStart(env *cmdutil.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "start (BROKER | RACK)...",
		Short:   "Start stopped brokers of the practice cluster again",
		Example: "  observer-patch demo start east",
		Args:    brokersOrRacks,
		RunE: withHome(func(ctx context.Context, home demo.Home, targets []string) error {
			state, err := home.Start(ctx, targets)
			if err != nil {
				return err
			}
			return printNodes(env.Out, state)
		}),
	}
}

func newWait(env *cmdutil.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "wait",
		Short: "Wait until the ISRs of the practice cluster stop changing",
		Long: `Wait up to four minutes until the replicas have caught up and the ISRs have stopped changing. The cluster
may still be unhealthy; check it with 'observerctl status'.`,
		Example: "  observer-patch demo wait",
		Args:    cobra.NoArgs,
		RunE: withHome(func(ctx context.Context, home demo.Home, _ []string) error {
			state, err := home.Wait(ctx)
			if err != nil {
				return err
			}

			_, err = fmt.Fprintln(env.Out, "The cluster has settled.", describeTraffic(state))
			return err
		}),
	}
}

func newDown(env *cmdutil.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "down",
		Short:   "Remove the practice cluster, its files and its context",
		Example: "  observer-patch demo down",
		Args:    cobra.NoArgs,
		RunE: withHome(func(ctx context.Context, home demo.Home, _ []string) error {
			if err := home.Down(ctx); err != nil {
				return err
			}

			_, err := fmt.Fprintln(env.Out, "The practice cluster's processes, files and context are removed.")
			return err
		}),
	}
}

func newSupervise() *cobra.Command {
	return &cobra.Command{
		Use:    "supervise",
		Short:  "Run the background process that 'demo up' starts",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE:   withHome(func(ctx context.Context, home demo.Home, _ []string) error { return home.Supervise(ctx) }),
	}
}

func printNodes(w io.Writer, state demo.State) error {
	var asTable cli.Format
	header := table.Row{"node", "rack", "address", "state"}
	return cli.PrintRows(w, asTable, state.Nodes, header, func(node demo.NodeState) table.Row {
		role := "controller"
		if node.Broker {
			role = "broker"
		}
		running := "stopped"
		if node.PID != 0 {
			running = "running"
		}
		return table.Row{fmt.Sprint(role, " ", node.ID), node.Rack, node.Address, running}
	})
}

func describeTraffic(state demo.State) string {
	return fmt.Sprintf("The producer has written %s.", textutil.Count(int(state.Acknowledged), "record"))
}
