package ctltest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/contexts"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/recovery/quorum"
	"observer-patch/internal/recovery/store"
	"observer-patch/test/framework"
	"observer-patch/test/framework/segment"
)

// This file contains the helpers for the commands of the full profile.

// Report returns the output of 'salvage report'.
func (c Console) Report() (report store.Report) {
	result := c.Expect(exit.Done, strings.Fields("salvage report -o json"))
	require.NoError(c.T, json.Unmarshal([]byte(result.Stdout), &report))
	return report
}

// ExportDirs returns the directories that the report lists.
func (c Console) ExportDirs() []string {
	return lo.Map(c.Report().Exports, func(e store.ExportSummary, _ int) string { return e.Dir })
}

// Exported returns the exported records of orders.
func (c Console) Exported() (records []segment.Record) {
	for _, dir := range c.ExportDirs() {
		for line := range strings.Lines(c.Expect(exit.Done, []string{"salvage", "show", dir, "orders"}).Stdout) {
			var record segment.Record
			require.NoError(c.T, json.Unmarshal([]byte(line), &record))
			records = append(records, record)
		}
	}
	return records
}

// CopyBack appends the exported records of orders to that topic.
func (c Console) CopyBack() {
	for _, dir := range c.ExportDirs() {
		c.Expect(exit.Done, []string{"salvage", "copy", dir, "orders", "--to", "orders"})
	}
}

// StoppedController writes the files of controller 103 in a static quorum, and returns the paths of its configuration
// and its metadata log segment. The listener uses Kerberos, because quorum recover then does not wait for brokers to
// connect and report their metadata offsets.
func StoppedController(t *testing.T, clusterID string) (config, segment string) {
	dir := t.TempDir()
	t.Setenv(contexts.ConfigVariable, filepath.Join(dir, "no-contexts.yaml"))
	config = filepath.Join(dir, "controller.properties")
	segment = filepath.Join(dir, quorum.LogName, "00000000000000000000.log")
	topicRecord := []byte("\x01\x02\x00\x07orders0123456789abcdef\x00")
	batch, err := recordbatch.Encode(kmsg.RecordBatch{}, []recordbatch.Record{{Value: topicRecord}})
	require.NoError(t, err)
	properties := fmt.Sprintf(`process.roles=controller
node.id=103
metadata.log.dir=%[1]s
controller.listener.names=SASL_PLAINTEXT
sasl.mechanism.controller.protocol=GSSAPI
listeners=SASL_PLAINTEXT://%[2]s
controller.quorum.voters=101@%[3]s,102@%[3]s,103@%[2]s
`, dir, framework.Loopback(framework.ReservePort(t)), framework.Loopback(framework.ReservePort(t)))
	require.NoError(t, os.Mkdir(filepath.Dir(segment), 0o755))
	require.NoError(t, os.WriteFile(segment, batch.Raw, 0o644))
	require.NoError(t, os.WriteFile(config, []byte(properties), 0o644))
	identity := "node.id=103\ncluster.id=" + clusterID
	require.NoError(t, os.WriteFile(filepath.Join(dir, "meta.properties"), []byte(identity), 0o644))
	return config, segment
}

// RequireRecovered is [Incident.RequireEachOnce] with the exports that the report lists.
func (c *Incident) RequireRecovered() {
	c.T.Helper()
	c.RequireEachOnce(c.Exported())
}
