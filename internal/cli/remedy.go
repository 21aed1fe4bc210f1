package cli

import (
	"fmt"
	"strings"

	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/errkind"
)

// ReadsRecipe is the key in [cobra.Command.Annotations] that marks a command whose options come from a recipe.
const ReadsRecipe = "reads-recipe"

// remediesText returns a line for each remedy of err that is available in cmd. Each line begins with a line break.
func remediesText(cmd *cobra.Command, err error) string {
	var b strings.Builder
	for _, remedy := range lo.Uniq(errkind.Remedies(err)) {
		name, _, _ := strings.Cut(strings.TrimPrefix(remedy.Flag, "--"), " ")
		switch {
		case cmd.Flag(name) != nil:
			fmt.Fprintf(&b, "\nTo %s, pass %s.", remedy.Purpose, remedy.Flag)
		case remedy.Setting != "" && lo.HasKey(cmd.Annotations, ReadsRecipe):
			fmt.Fprintf(&b, "\nTo %s, set '%s' in the recipe.", remedy.Purpose, remedy.Setting)
		}
	}
	return b.String()
}
