package deploycmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/recipe"
	"observer-patch/internal/textutil"
)

func newReleaseInit(env *cmdutil.Env) *cobra.Command {
	var start recipe.Start
	var file string
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Write a first observer-patch.yaml",
		Long: `Write a recipe for an arm64 image on upstream's image of Kafka. Without --push, the recipe writes the image
to a file. Wherever a name contains the Kafka version, the recipe has ${kafka} instead.`,
		Example: `  observer-patch release init
  observer-patch release init --version 4.1.0 --push registry.example/kafka:4.1.0-observer`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			matrix, err := env.Matrix()
			if err != nil {
				return err
			}
			if err := recipe.Init(file, start, matrix); err != nil {
				return err
			}
			next := "observer-patch release --dry-run"
			if file != recipe.DefaultFile {
				next += " --file " + textutil.ShellQuote(file)
			}
			_, err = fmt.Fprintf(env.Out, "Wrote %s\n\nNext: %s\n", file, next)
			return err
		},
	}

	f := cmd.Flags()
	f.StringVarP(&file, "file", "f", recipe.DefaultFile, "path of the recipe file")
	f.StringVar(&start.Kafka, "version", "", "the Kafka version (default: the newest supported one)")
	f.StringVar(&start.Base, "base", "", "the Kafka image to patch (default: upstream's)")
	f.StringSliceVar(&start.Platforms, "platform", []string{"linux/arm64"}, "the platforms to build")
	f.StringArrayVar(&start.Push, "push", nil, pushUsage)
	return cmd
}
