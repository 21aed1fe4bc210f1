// This test builds and installs the minimal profile of the patch. It checks that the provenance, the NOTICE file and
// 'doctor' all state the profile, and that 'verify' accepts the installation.

package deploy

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

func TestMinimalBundleIsNamedAndVerified(t *testing.T) {
	tier.Shard(t, "deploy")
	dir := framework.BundleWith(t, framework.Version, versions.Minimal)
	opened, err := bundle.Open(dir)
	require.NoError(t, err)
	assert.Equal(t, "minimal", opened.Statement.Predicate.BuildDefinition.External.Profile)
	assert.Contains(t, clitest.ReadFile(t, dir, bundle.NoticeFile), "minimal profile")

	home := filepath.Join(t.TempDir(), "kafka")
	framework.CopyStockJars(t, framework.Version, filepath.Join(home, "libs"))
	clitest.MustRun(t, "install", dir, "--kafka-home", home)

	t.Setenv(host.IDsFileVariable, filepath.Join(t.TempDir(), "observer.ids"))
	var report host.Report
	require.NoError(t, json.Unmarshal([]byte(clitest.MustRun(t, "doctor", home, "-o", "json")), &report))
	assert.Equal(t, "minimal", report.Patch.Profile)
	for _, finding := range report.Findings {
		assert.NotContains(t, finding.Code, "ids-file", "the file is optional")
	}

	clitest.MustRun(t, "verify", dir, "--kafka-home", home)
}
