package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var (
	errEmpty    = errors.New("is empty (an unset shell variable?): give a value or omit it")
	errRepeated = errors.New("takes only one value")
)

// rejectIgnoredValues returns a usage error for the values that a command would silently ignore:
//
//   - A flag value, an element of a list or a positional argument is empty or blank. Commands treat "" as "not given",
//     so --sign "$UNSET" would succeed without a signature.
//   - A flag that is not a list is repeated with another value. Only the last one would count.
//
// It does not set any flag values. All other usage errors are left for cobra to report.
func rejectIgnoredValues(root *cobra.Command, args []string) error {
	if IsCompletionRequest(args) {
		return nil // the shell passes the word to complete, which may be empty
	}
	cmd, rest, err := root.Find(args)
	if err != nil {
		return nil
	}
	flags := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.AddFlagSet(cmd.LocalFlags())
	flags.AddFlagSet(cmd.InheritedFlags())
	given := map[string]string{}
	err = flags.ParseAll(rest, func(f *pflag.Flag, value string) error {
		if isBlank(value) {
			return fmt.Errorf("--%s %w", f.Name, errEmpty)
		}
		if strings.HasSuffix(f.Value.Type(), "Slice") && slices.ContainsFunc(strings.Split(value, ","), isBlank) {
			return fmt.Errorf("an element of --%s %q %w", f.Name, value, errEmpty)
		}

		_, isList := f.Value.(pflag.SliceValue)
		if earlier, repeated := given[f.Name]; repeated && !isList && earlier != value {
			// Omit the values, because a URL can contain a password.
			return fmt.Errorf("--%s %w, but is given twice; remove one", f.Name, errRepeated)
		}
		given[f.Name] = value
		return nil
	})
	if errors.Is(err, errEmpty) || errors.Is(err, errRepeated) {
		return usageError(cmd, err)
	}
	if i := slices.IndexFunc(flags.Args(), isBlank); i >= 0 {
		return usageError(cmd, fmt.Errorf("argument %d %w", i+1, errEmpty))
	}
	return nil
}

func isBlank(s string) bool { return strings.TrimSpace(s) == "" }
