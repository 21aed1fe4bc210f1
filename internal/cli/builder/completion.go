package builder

import (
	"strings"

	"observer-patch/internal/cli/builder/cmdutil"

	"github.com/spf13/cobra"
)

// addCompletions adds shell completion of Kafka versions to cmd and all its subcommands.
func addCompletions(env *cmdutil.Env, cmd *cobra.Command) {
	versions := completeVersions(env)
	if strings.Contains(cmd.Use, "VERSION") {
		cmd.ValidArgsFunction = versions
	}

	if cmd.HasParent() { // The root's --version takes no value.
		// Registering fails only for a command without the flag.
		_ = cmd.RegisterFlagCompletionFunc("version", versions)
	}

	for _, sub := range cmd.Commands() {
		addCompletions(env, sub)
	}
}

func completeVersions(env *cmdutil.Env) cobra.CompletionFunc {
	return func(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
		matrix, err := env.Matrix()
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}

		var versions []cobra.Completion
		for _, release := range matrix.Releases {
			versions = append(versions, release.Version.String())
		}
		return versions, cobra.ShellCompDirectiveNoFileComp
	}
}
