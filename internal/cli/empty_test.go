package cli_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/exit"
)

func TestEmptyValuesAreUsageErrors(t *testing.T) {
	t.Chdir(t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // a command that wrongly accepts the value must not start working
	types := map[string]bool{}
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		rejected := func(message string, args ...string) {
			args = slices.Concat(strings.Fields(cmd.CommandPath())[1:], args)
			code, _, stderr := runCLI(t, ctx, args...)
			require.Equal(t, exit.Usage, code, "%q: %s", args, stderr)
			require.Contains(t, stderr, message+" is empty", "%q", args)
		}
		for _, blank := range []string{"", " \t"} {
			rejected("argument 1", blank)
			rejected("argument 2", "x", "--", blank)
			check := func(f *pflag.Flag) {
				types[f.Value.Type()] = true
				name := "--" + f.Name
				rejected(name, name+"="+blank)
				if f.NoOptDefVal != "" {
					return
				}
				rejected(name, name, blank, name, "x")
				if f.Shorthand != "" {
					rejected(name, "-"+f.Shorthand, blank)
				}
				if strings.HasSuffix(f.Value.Type(), "Slice") {
					rejected(name+` "x,"`, name, "x,")
				}
			}
			cmd.LocalFlags().VisitAll(check)
			cmd.InheritedFlags().VisitAll(check)
		}
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(cli.Commands(&cli.Env{}))
	for _, kind := range []string{"string", "stringArray", "stringSlice", "func", "bool"} {
		require.Contains(t, types, kind)
	}
}

func TestEmptyWordIsCompleted(t *testing.T) {
	require.Contains(t, mustRun(t, cobra.ShellCompRequestCmd, ""), "promote")
}
