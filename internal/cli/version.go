package cli

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"observer-patch/internal/upstream/release"
)

func newVersionCommand(env *Env) *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version of this tool",
		Long:    "Print the commit of this tool, the generation of its patch, Go and the platform.",
		Example: "  observer-patch version",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintf(env.Out, "observer-patch version %s, patch generation %d, %s %s/%s\n",
				env.Version, release.Generation, runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return err
		},
	}
}
