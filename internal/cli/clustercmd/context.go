package clustercmd

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
)

// NewContext returns the context command.
func NewContext(env *cmdutil.Env) *cobra.Command {
	var c connection
	cmd := &cobra.Command{
		Use:   "context NAME",
		Short: "Save the connection settings of a cluster",
		Long: `Save the addresses of all live brokers and the path of client.properties under a name.
Commands without --bootstrap-server use the context that was saved last. --context or
$` + kafka.ContextVariable + ` selects another one.`,
		Example: "  observer-patch context prod --bootstrap-server kafka-1:9092 --command-config client.properties",
		Args:    cmdutil.ExactlyOneArg("a name for the cluster"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(c.settings.Bootstrap) == 0 {
				return errkind.Invalid.Errorf("--bootstrap-server is missing")
			}
			path, err := kafka.ContextsFile()
			if err != nil {
				return errkind.Invalid.Wrap(err)
			}
			client, err := c.connect(env)
			if err != nil {
				return err
			}
			defer client.Close()
			s, err := client.Snapshot(cmd.Context())
			if err != nil {
				return err
			}
			var brokers []string
			for _, b := range s.Brokers {
				if b.Alive {
					brokers = append(brokers, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
				}
			}
			saved := kafka.Context{Bootstrap: strings.Join(brokers, ","), ClusterID: s.ClusterID}
			if config := c.settings.CommandConfig; config != "" {
				if saved.CommandConfig, err = filepath.Abs(config); err != nil {
					return err
				}
			}
			if err := kafka.SaveContext(path, args[0], saved); err != nil {
				return err
			}
			_, err = fmt.Fprintf(env.Out, "saved context %s in %s: cluster %s with %d live brokers\n",
				args[0], path, s.ClusterID, len(brokers))
			return err
		},
	}
	c.addAddressFlags(cmd.Flags())
	return cmd
}
