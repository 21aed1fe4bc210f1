package deploycmd

import (
	"cmp"
	"fmt"
	"io"
	"os"

	"github.com/Masterminds/semver/v3"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/deploy/host"
	"observer-patch/internal/recipe"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/advisory"
)

// NewDoctor returns the doctor command.
func NewDoctor(env *cmdutil.Env) *cobra.Command {
	var asUser string
	var format cli.Format
	cmd := &cobra.Command{
		Use:   "doctor [KAFKA_HOME]",
		Short: "Diagnose the jars and configuration of a Kafka home",
		Long: `Check the jars and configuration of a Kafka installation, by default $KAFKA_HOME or /opt/kafka. The
command is read-only. It exits with 1 on any error or warning.`,
		Example: `  observer-patch doctor
  observer-patch doctor /opt/kafka --as-user kafka`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, _ []string) error {
			home, err := host.Open(cmp.Or(cmd.Flags().Arg(0), os.Getenv("KAFKA_HOME"), "/opt/kafka"))
			if err != nil {
				return err
			}
			defer home.Close()
			lock, err := upstream.LoadLock(env.Data)
			if err != nil {
				return err
			}
			advisories, err := env.Advisories()
			if err != nil {
				return err
			}

			ids, err := home.ActAsBroker(procDir, asUser)
			if err != nil {
				return err
			}
			home.JVM = home.FindJVM(procDir)
			report, err := home.Diagnose(ids, recipe.StockJars(lock))
			if err != nil {
				return err
			}
			if err := printReport(env.Out, format, diagnose(report, advisories)); err != nil {
				return err
			}
			if !report.Healthy() {
				return fmt.Errorf("%s is not healthy: see the findings", report.Home)
			}
			return nil
		},
	}

	f := cmd.Flags()
	f.StringVar(&asUser, "as-user", "", "run with the privileges of this user (name or UID), for example the broker's")
	format.AddFlag(cmd)
	return cmd
}

// diagnosis is what doctor prints.
type diagnosis struct {
	*host.Report
	// Advisories lists the CVEs of the unpatched Kafka version, including any that the user's own patches fix. CVEs do not
	// affect the exit code.
	Advisories *advisory.Assessment `json:"advisories,omitempty"`
}

func diagnose(report *host.Report, advisories *advisory.List) diagnosis {
	version, err := semver.NewVersion(report.Release)
	if err != nil {
		return diagnosis{Report: report}
	}
	return diagnosis{Report: report, Advisories: new(advisories.Assess(version, nil))}
}

func printReport(w io.Writer, format cli.Format, report diagnosis) error {
	if done, err := format.EncodeJSON(w, report); done {
		return err
	}

	patch := "none"
	if report.Patch != nil {
		patch = report.Patch.String()
	} else if len(report.Modified) > 0 {
		patch = "unknown: the jars differ from the published jars"
	}

	facts := []table.Row{
		{"home", report.Home},
		{"kafka", cmp.Or(report.Release, "none")},
		{"scala", cmp.Or(report.Scala, "none")},
		{"patch", patch},
		{"installation", report.Installation},
	}

	if report.Advisories != nil {
		hasBackports := report.Patch != nil && report.Patch.Extra != ""
		caveat := ""
		if hasBackports {
			caveat = "; your own patches may fix some"
		}
		facts = append(facts, table.Row{"CVEs", report.Advisories.String() + caveat})
	}

	for _, jar := range report.Jars {
		facts = append(facts, table.Row{"patched jar", jar.Name})
	}

	err := cli.PrintRows(w, format, facts, nil, func(fact table.Row) table.Row { return fact })
	for _, finding := range report.Findings {
		_, printErr := fmt.Fprintf(w, "%s %s: %s\n  to do: %s\n",
			finding.Severity, finding.Code, finding.Text, finding.Remedy)
		err = cmp.Or(err, printErr)
	}
	return err
}
