package deploycmd

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/deploy/host"
	"observer-patch/internal/upstream"
)

// NewDoctor returns the doctor command.
func NewDoctor(env *cmdutil.Env) *cobra.Command {
	var dir, asUser string
	var format cmdutil.Format
	cmd := &cobra.Command{
		Use:   "doctor [KAFKA_HOME]",
		Short: "Diagnose the jars and configuration of a Kafka home",
		Long: `Inspect the jars and configuration of a Kafka home, by default $KAFKA_HOME or /opt/kafka. The command is
read-only. The exit code is 1 on any error or warning; 'observer-patch help install.md' explains each
finding.

When run as root, it drops privileges to the owner of the Kafka home or, if that is root, to the user of the
running broker.`,
		Example: `  observer-patch doctor
  observer-patch doctor /opt/kafka --as-user kafka`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			home, err := host.Open(cmp.Or(strings.Join(args, ""), dir, os.Getenv("KAFKA_HOME"), "/opt/kafka"))
			if err != nil {
				return err
			}
			defer home.Close()
			lock, err := upstream.LoadLock(env.Data)
			if err != nil {
				return err
			}
			ids, err := dropPrivileges(home, asUser)
			if err != nil {
				return err
			}
			r, err := home.Diagnose(ids, lock.ClassDigests())
			if err != nil {
				return err
			}
			if err := printReport(env.Out, format, r); err != nil {
				return err
			}
			if !r.Healthy() {
				return fmt.Errorf("%s is not healthy: see the findings", r.Home)
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&dir, "kafka-home", "", "the same as the argument")
	f.StringVar(&asUser, "as-user", "", "run with the privileges of this user (name or UID), for example the broker's")
	format.AddFlag(cmd)
	return cmd
}

// dropPrivileges leaves root for asUser, the home's owner or the broker's user, and returns the path of the broker's
// observer file.
func dropPrivileges(home *host.Home, asUser string) (idsFile string, err error) {
	broker, brokersFile := home.Broker(procDir, host.IDsFileVariable)
	if asUser != "" {
		err = host.DropPrivileges(asUser)
	} else if err = home.ActAsOwner(); err == nil && os.Geteuid() == 0 && broker != nil {
		err = host.DropPrivileges(strconv.Itoa(broker.UID))
	}
	return cmp.Or(os.Getenv(host.IDsFileVariable), brokersFile, host.DefaultIDsFile), err
}

func printReport(w io.Writer, f cmdutil.Format, r *host.Report) error {
	if done, err := f.EncodeJSON(w, r); done {
		return err
	}
	facts := [][2]string{
		{"home", r.Home}, {"release", cmp.Or(r.Release, "none")}, {"scala", cmp.Or(r.Scala, "none")}, {"patch", "none"},
		{"installation", r.Installation},
	}
	if r.Patch != nil {
		facts[3][1] = r.Patch.String()
	} else if len(r.Modified) > 0 {
		facts[3][1] = "unknown: the jars are not the release's"
	}
	for _, j := range r.Jars {
		facts = append(facts, [2]string{"patched jar", j.Name})
	}
	err := cmdutil.PrintRows(w, f, facts, nil, func(fact [2]string) table.Row { return table.Row{fact[0], fact[1]} })
	for _, f := range r.Findings {
		_, ferr := fmt.Fprintf(w, "%s %s: %s\n  to do: %s\n", f.Severity, f.Code, f.Text, f.Remedy)
		err = cmp.Or(err, ferr)
	}
	return err
}
