//go:build mutation

package patchtest_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// mutants lists each hook to omit, the release, and the test class that must fail.
var mutants = []struct{ hook, version, class string }{
	{"config", "4.1.0", "NodeTest"},
	{"config-static", "4.1.0", "NodeTest"},
	{"config-check", "4.1.0", "ControllerTest"},
	{"leader-preferred", "4.1.0", "ControllerTest"},
	{"initial-isr", "4.1.0", "ControllerTest"},
	{"leader", "4.1.0", "ElectionTest"},
	{"leader-unclean", "4.1.0", "ElectionTest"},
	{"elr-assignment", "4.1.0", "ReassignmentTest"},
	{"reassignment", "3.9.2", "ReassignmentTest"},
	{"reassignment", "4.3.1", "ReassignmentTest"},
	{"reassignment-cancel", "4.1.0", "OverrideTest"},
	{"placement", "4.1.0", "PlacementTest"},
	{"isr-admission", "4.1.0", "PartitionTest"},
	{"isr-handover", "4.1.0", "PartitionTest"},
	{"isr-prompt-eviction", "4.1.0", "PartitionTest"},
	{"hw-wait", "4.1.0", "PartitionTest"},
	{"under-replicated", "4.1.0", "PartitionTest"},
	{"delete-records", "4.1.0", "PartitionTest"},
}

func TestHookMutants(t *testing.T) {
	for _, l := range mutants {
		t.Run(l.hook+"/"+l.version, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
			defer cancel()
			patch, directories := newMetadataHarness, []string{"rules", "controller"}
			if l.class == "PartitionTest" || l.class == "NodeTest" {
				patch, directories = newCoreHarness, append(directories, "partition")
			}
			h := patch(ctx, t, l.version, l.hook)
			h.compileTests(ctx, t, directories...)
			report, passed := h.junit(ctx, t, l.class)
			require.False(t, passed, "nothing fails without %s", l.hook)
			require.NotEmpty(t, failures(report), report)
			reportMutant(t, l.hook, l.version, failures(report))
		})
	}
}

var mutations = flag.String("mutations", "", "directory for one line per hook that was missed; empty: none")

// reportMutant logs the tests that killed a mutant and writes them as a table row.
func reportMutant(t *testing.T, hook, version string, missedBy []string) {
	t.Helper()
	t.Logf("without %s on %s: %s", hook, version, strings.Join(missedBy, ", "))
	if *mutations == "" {
		return
	}
	line := fmt.Sprintf("| %s | %s | %s | %s |\n",
		hook, version, strings.Join(missedBy, ", "), time.Now().UTC().Format("2006-01-02 15:04"))
	require.NoError(t, os.MkdirAll(*mutations, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(*mutations, hook+"-"+version+".row"), []byte(line), 0o644))
}
