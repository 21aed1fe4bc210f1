package observerctl

import (
	"cmp"
	"context"
	"fmt"
	"os"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/contexts"
	"observer-patch/internal/errkind"
)

// NewContext returns the context command.
func NewContext(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "context",
		Short: "Save and select the connection settings of clusters",
		Long: `A context is a name for the addresses of a cluster and the path of its client.properties. Commands without
--bootstrap-server use the current context. --context or $` + contexts.ContextVariable + ` selects another one.

Contexts are saved in observer-patch/config.yaml in your configuration directory, or in $` +
			contexts.ConfigVariable + ".",
		Example: "  observerctl context list",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}

	cmd.AddCommand(newContextAdd(env), newContextUse(env), newContextList(env), newContextDelete(env))
	return cmd
}

func newContextAdd(env *cmdutil.Env) *cobra.Command {
	var c cmdutil.Connection
	cmd := &cobra.Command{
		Use:   "add NAME --bootstrap-server HOST:PORT",
		Short: "Save or update a context",
		Long: `Save the given addresses, those of all live brokers, and the path of client.properties under a name. The
first context that you add becomes the current context.`,
		Example: "  observerctl context add prod --bootstrap-server kafka-1:9092 --command-config client.properties",
		Args:    cli.ExactlyOneArg("a name for the cluster"),
		RunE: func(cmd *cobra.Command, args []string) error {
			saved, err := discover(cmd.Context(), env, &c)
			if err != nil {
				return err
			}

			done := fmt.Sprintf("saved context %s: cluster %s at %s", args[0], saved.ClusterID, saved.Bootstrap)
			return editContexts(env, done, func(c *contexts.File) error {
				c.Add(args[0], saved)
				return nil
			})
		},
	}

	c.Scope.Reporting = true // a context has no topics, so hidden ones do not matter
	c.AddAddressFlags(cmd.Flags())
	return cmd
}

// discover builds a context from the cluster's ID and the addresses of its brokers.
func discover(ctx context.Context, env *cmdutil.Env, c *cmdutil.Connection) (contexts.Context, error) {
	if len(c.Settings.Bootstrap) == 0 {
		return contexts.Context{}, errkind.Invalid.Errorf("--bootstrap-server is missing")
	}

	client, err := c.Connect(env)
	if err != nil {
		return contexts.Context{}, err
	}
	defer client.Close()

	s, err := client.Snapshot(ctx)
	if err != nil {
		return contexts.Context{}, err
	}

	return contexts.New(s, c.Settings)
}

func newContextUse(env *cmdutil.Env) *cobra.Command {
	return &cobra.Command{
		Use:               "use NAME",
		Short:             "Make a context the current one",
		Example:           "  observerctl context use prod",
		Args:              cli.ExactlyOneArg("the name of a context"),
		ValidArgsFunction: completeContexts,
		RunE: func(_ *cobra.Command, args []string) error {
			return editContexts(env, "selected context "+args[0], func(c *contexts.File) error { return c.Use(args[0]) })
		},
	}
}

func newContextDelete(env *cmdutil.Env) *cobra.Command {
	return &cobra.Command{
		Use:               "delete NAME",
		Short:             "Delete a context, without changing its cluster",
		Example:           "  observerctl context delete staging",
		Args:              cli.ExactlyOneArg("the name of a context"),
		ValidArgsFunction: completeContexts,
		RunE: func(_ *cobra.Command, args []string) error {
			return editContexts(env, "deleted context "+args[0], func(c *contexts.File) error { return c.Delete(args[0]) })
		},
	}
}

type contextRow struct {
	Name      string `json:"name"`
	Current   bool   `json:"current"`
	ClusterID string `json:"clusterId"`
	Bootstrap string `json:"bootstrapServer"`
}

func newContextList(env *cmdutil.Env) *cobra.Command {
	var format cli.Format
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the contexts, and mark the one that commands use",
		Example: "  observerctl context list -o json",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			saved, _, err := readContexts()
			if err != nil {
				return err
			}

			current := cmp.Or(os.Getenv(contexts.ContextVariable), saved.Current)
			rows := lo.Map(saved.Names(), func(name string, _ int) contextRow {
				c := saved.Contexts[name]
				return contextRow{Name: name, Current: name == current, ClusterID: c.ClusterID, Bootstrap: c.Bootstrap}
			})

			header := table.Row{"current", "name", "cluster", "brokers"}
			return cli.PrintRows(env.Out, format, rows, header, func(r contextRow) table.Row {
				mark := ""
				if r.Current {
					mark = "*"
				}
				return table.Row{mark, r.Name, r.ClusterID, r.Bootstrap}
			})
		},
	}

	format.AddFlag(cmd)
	return cmd
}

func readContexts() (saved *contexts.File, path string, err error) {
	if path, err = contexts.Path(); err != nil {
		return nil, "", errkind.Invalid.Wrap(err)
	}

	saved, err = contexts.Read(path)
	return saved, path, err
}

// editContexts applies edit to the contexts file, and then prints the message done and the current context. It warns if
// the environment variable overrides the current context.
func editContexts(env *cmdutil.Env, done string, edit func(*contexts.File) error) error {
	saved, path, err := readContexts()
	if err != nil {
		return err
	}
	if err := edit(saved); err != nil {
		return err
	}
	if err := saved.Write(path); err != nil {
		return err
	}

	if override := os.Getenv(contexts.ContextVariable); override != "" && override != saved.Current {
		env.Log.Warn(fmt.Sprintf("commands use the context %s until you unset %s", override, contexts.ContextVariable))
	}
	_, err = fmt.Fprintf(env.Out, "%s\ncurrent context in %s: %s\n", done, path, cmp.Or(saved.Current, "none"))
	return err
}

// completeContexts offers the names of the saved contexts to the shell.
func completeContexts(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
	saved, _, err := readContexts()
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	return saved.Names(), cobra.ShellCompDirectiveNoFileComp
}
