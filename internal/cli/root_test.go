package cli_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder"
	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/test/framework/clitest"
)

func TestOutputWriteError(t *testing.T) {
	for _, format := range []string{"table", "json"} {
		t.Run(format, func(t *testing.T) {
			var stderr strings.Builder
			code := builder.Run(t.Context(), clitest.Env(clitest.FullDisk{}, &stderr), []string{"versions", "-o", format})
			assert.Equal(t, exit.Failed, code)
			assert.Contains(t, stderr.String(), "no space left on device")
		})
	}
}

func TestEmptyValuesAreUsageErrors(t *testing.T) {
	t.Chdir(t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // a command that wrongly accepts the value must not start working

	flagTypes := map[string]bool{}
	for _, cmd := range allCommands() {
		path := strings.Fields(cmd.CommandPath())[1:]
		requireRejected := func(culprit string, args ...string) {
			args = slices.Concat(path, args)
			result := clitest.RunContext(ctx, args...)
			require.Equal(t, exit.Usage, result.Code, "%q: %s", args, result.Stderr)
			require.Contains(t, result.Stderr, culprit+" is empty", "%q", args)
		}
		for _, blank := range []string{"", " \t"} {
			requireRejected("argument 1", blank)
			requireRejected("argument 2", "x", "--", blank)
			checkFlag := func(flag *pflag.Flag) {
				flagTypes[flag.Value.Type()] = true
				name := "--" + flag.Name
				requireRejected(name, name+"="+blank)
				if flag.NoOptDefVal != "" {
					// A flag with an optional value, such as a boolean flag, does not consume the next argument.
					return
				}
				requireRejected(name, name, blank, name, "x")
				if flag.Shorthand != "" {
					requireRejected(name, "-"+flag.Shorthand, blank)
				}
				if strings.HasSuffix(flag.Value.Type(), "Slice") {
					requireRejected(name+` "x,"`, name, "x,")
				}
			}
			cmd.LocalFlags().VisitAll(checkFlag)
			cmd.InheritedFlags().VisitAll(checkFlag)
		}
	}
	for _, flagType := range []string{"string", "stringArray", "stringSlice", "func", "bool"} {
		require.Contains(t, flagTypes, flagType)
	}
}

func TestNoFlagDropsAnEarlierValue(t *testing.T) {
	t.Chdir(t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // a command that wrongly accepts the values must not start working

	for _, cmd := range allCommands() {
		checkFlag := func(flag *pflag.Flag) {
			name := "--" + flag.Name
			args := append(strings.Fields(cmd.CommandPath())[1:], name+"=10000", name+"=20000")
			if list, isList := flag.Value.(pflag.SliceValue); isList {
				require.NoError(t, cmd.ParseFlags(args))
				assert.Subset(t, list.GetSlice(), []string{"10000", "20000"}, "%q", args)
				clitest.MustRun(t, append(args, "--help")...)
				return
			}

			assert.Equal(t, strings.Contains(flag.Usage, "repeatable"), flag.Annotations["repeatable"] != nil, "%q", args)
			result := clitest.RunContext(ctx, args...)
			require.Equal(t, exit.Usage, result.Code, "%q: %s", args, result.Stderr)
			require.Contains(t, result.Stderr, "takes only one value", "%q", args)
		}
		cmd.LocalFlags().VisitAll(checkFlag)
		cmd.InheritedFlags().VisitAll(checkFlag)
	}
}

func TestAFlagMayRepeatItsValue(t *testing.T) {
	clitest.MustRun(t, "versions", "-o", "json", "--output=json")
}

func TestHelpShowsNoEmptyDefault(t *testing.T) {
	for _, cmd := range allCommands() {
		assert.NotContains(t, cmd.LocalFlags().FlagUsages(), "(default [])", cmd.CommandPath())
	}
}

func allCommands() []*cobra.Command {
	return slices.Concat(withDescendants(builder.Commands(&cli.Env{})), withDescendants(observerctl.Commands(&cli.Env{})))
}

func withDescendants(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, child := range cmd.Commands() {
		if cli.CheckProgram(child) == nil {
			all = append(all, withDescendants(child)...)
		}
	}
	return all
}

func TestEmptyWordIsCompleted(t *testing.T) {
	require.Contains(t, clitest.MustRun(t, cobra.ShellCompRequestCmd, ""), "apply")
}

func TestEachProgramRedirectsTheCommandsOfTheOther(t *testing.T) {
	names := func(root *cobra.Command) (own, redirected []string) {
		for _, cmd := range root.Commands() {
			if cli.CheckProgram(cmd) == nil {
				own = append(own, cmd.Name())
			} else {
				redirected = append(redirected, cmd.Name())
			}
		}
		return own, redirected
	}
	builderCommands, sentToObserverctl := names(builder.Commands(&cli.Env{}))
	observerctlCommands, sentToBuilder := names(observerctl.Commands(&cli.Env{}))
	assert.ElementsMatch(t, builderCommands, sentToBuilder)
	assert.ElementsMatch(t, observerctlCommands, sentToObserverctl)
}
