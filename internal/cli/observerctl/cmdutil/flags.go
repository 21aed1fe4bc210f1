package cmdutil

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// DefaultThrottle is in MB/s.
const DefaultThrottle = 50

// FencedUsage describes the flag --fenced.
const FencedUsage = "confirm that the offline brokers are stopped, or cut off from all clients"

// CheckThrottle returns an [errkind.Invalid] error unless the value of --throttle is a plausible rate in MB/s.
func CheckThrottle(megabytes int64) error {
	if megabytes < 0 || megabytes > 100_000 { // a larger value was probably meant as bytes per second
		return errkind.Invalid.Errorf("--throttle %d: expected MB per second, or 0", megabytes)
	}
	return nil
}

// SelectTopics makes cmd take either topic names or --all, and store them in sel.
func SelectTopics(cmd *cobra.Command, sel *operate.TopicSelection) {
	all := cmd.Flags().Bool("all", false, "select all topics except intentionally unprotected topics")
	cmd.Flags().StringSliceVar(&sel.Ignored, "ignore-topic", nil,
		"with --all, skip this topic; repeatable")
	cmd.Args = func(_ *cobra.Command, args []string) error {
		sel.Named = args
		if *all == (len(args) > 0) {
			return errors.New("specify either topic names or --all")
		}
		if !*all && len(sel.Ignored) > 0 {
			return errors.New("--ignore-topic requires --all")
		}
		return nil
	}
}

// AddTopologyFlags registers the flags for [status.Options].
func AddTopologyFlags(f *pflag.FlagSet, ignoreTopics, controllerRacks *[]string) {
	f.StringSliceVar(ignoreTopics, "ignore-topic", nil, "a `TOPIC` that needs no observer; repeatable")
	f.StringSliceVar(controllerRacks, "controller-rack", nil, "`ID=RACK` of a dedicated controller; repeatable")
}

// ParseControllerRacks parses ID=RACK pairs. If the quorum is known, each ID must be one of its voters.
func ParseControllerRacks(quorum *kafka.Quorum, pairs []string) (health.ControllerRacks, error) {
	racks := health.ControllerRacks{}
	for _, pair := range pairs {
		digits, rack, _ := strings.Cut(pair, "=")
		id, err := strconv.ParseInt(digits, 10, 32)
		if err != nil || rack == "" {
			return nil, errkind.Invalid.Errorf("--controller-rack %q: expected ID=RACK, such as 101=a", pair)
		}
		if quorum != nil && !slices.ContainsFunc(quorum.Voters, func(v kafka.Voter) bool { return v.ID == int32(id) }) {
			return nil, errkind.Invalid.Errorf("--controller-rack %q: node %d is not a controller; those online are %s",
				pair, id, textutil.JoinIDs(quorum.Alive()))
		}
		if earlier, repeated := racks[int32(id)]; repeated && earlier != rack {
			return nil, errkind.Invalid.Errorf("--controller-rack puts node %d in both %s and %s; remove one", id, earlier, rack)
		}
		racks[int32(id)] = rack
	}
	return racks, nil
}

// AddSkipGroupFlag registers the flag of the commands that rewind consumer groups.
func AddSkipGroupFlag(f *pflag.FlagSet, groups *[]string) {
	f.StringArrayVar(groups, "skip-group", nil,
		"do not rewind this consumer `GROUP`, even though it may skip records; repeatable")
}
