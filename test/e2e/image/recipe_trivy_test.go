// This step of TestGravitonExample scans the published image with trivy. It checks that the image's VEX attestation
// suppresses the backported CVE, and no other finding.

package image

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-containerregistry/pkg/crane"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
)

const vexFile = "dist/observer-patch.openvex.json"

// vulnerability is an entry of trivy's database, and of its report.
type vulnerability struct {
	CVE     string `json:"VulnerabilityID"`
	Package string `json:"PkgName"`
}

// trivyAppliesVEX scans the release with a real trivy. Only the backported CVE of the patched jar may disappear.
func (e *example) trivyAppliesVEX(t *testing.T) {
	requireInteropTools(t)
	unfixed := []vulnerability{
		{CVE: acceptedCVE, Package: "org.apache.kafka:kafka-metadata"},
		{CVE: backportedCVE, Package: "org.apache.kafka:kafka-raft"}, // a stock jar in the patched image
	}
	all := append([]vulnerability{{CVE: backportedCVE, Package: "org.apache.kafka:kafka-metadata"}}, unfixed...)
	createTrivyDatabases(t, all)

	arm64, err := crane.Digest(e.image, crane.WithPlatform(&v1.Platform{OS: "linux", Architecture: "arm64"}))
	require.NoError(t, err)
	platform := e.repository + "@" + arm64
	sbom := clitest.TempFile(t, bundle.SBOMFile, e.attachedFile(t, arm64, bundle.SBOMFile))
	inTarball := func(name string) string {
		text := framework.Exec(t, "tar", "-xOf", "dist/observer-patch.tgz", "kafka/observer-patch/"+name)
		return clitest.TempFile(t, name, text)
	}

	stock := e.pushStockImage(t)
	stockSBOM := filepath.Join(t.TempDir(), bundle.SBOMFile)
	framework.Exec(t, "trivy", "image", stock, "--format", "cyclonedx", "--output", stockSBOM)

	assert.ElementsMatch(t, all, scan(t, "image", e.image))
	assert.ElementsMatch(t, all, scan(t, "sbom", sbom))
	assert.ElementsMatch(t, all, scan(t, "sbom", inTarball(bundle.SBOMFile)))
	for _, source := range []string{vexFile, "oci"} {
		assert.ElementsMatch(t, unfixed, scan(t, "image", e.image, "--vex", source), source)
		assert.ElementsMatch(t, unfixed, scan(t, "image", platform, "--vex", source), source)
		assert.ElementsMatch(t, all, scan(t, "image", stock, "--vex", source), source)
	}
	assert.ElementsMatch(t, unfixed, scan(t, "sbom", sbom, "--vex", vexFile))
	assert.ElementsMatch(t, unfixed, scan(t, "sbom", inTarball(bundle.SBOMFile), "--vex", inTarball("openvex.json")))
	assert.ElementsMatch(t, all, scan(t, "sbom", stockSBOM, "--vex", vexFile))

	// trivy does not check who made an attestation, but cosign does.
	public := clitest.TempFile(t, "key.pem", framework.Exec(t, "ssh-keygen", "-e", "-m", "PKCS8", "-f", e.key))
	verify := []string{"verify-attestation", "--type", "openvex", "--key", public, "--insecure-ignore-tlog"}
	framework.Exec(t, "cosign", append(verify, e.image)...)
	requireFailure(t, "no matching", "cosign", append(verify, stock)...)
}

// attestationOf returns the tag of an image's attestations.
func (e *example) attestationOf(t *testing.T, image string) string {
	return e.repository + ":" + strings.Replace(digestOf(t, image), ":", "-", 1) + ".att"
}

// pushStockImage pushes an unpatched image to the same repository, and attaches the patched image's attestation to it.
func (e *example) pushStockImage(t *testing.T) string {
	base, err := crane.Pull(e.base)
	require.NoError(t, err)
	stock, err := crane.Append(base, e.tarball)
	require.NoError(t, err)

	name := e.repository + ":stock"
	require.NoError(t, crane.Push(stock, name))
	require.NoError(t, crane.Copy(e.attestationOf(t, e.image), e.attestationOf(t, name)))
	return name
}

// attachedFile returns one of the documents that refer to the image with that digest.
func (e *example) attachedFile(t *testing.T, digest, name string) string {
	referrers := e.repository + ":" + strings.Replace(digest, ":", "-", 1)
	index, err := v1.ParseIndexManifest(strings.NewReader(manifestOf(t, referrers)))
	require.NoError(t, err)

	for _, entry := range index.Manifests {
		manifest, err := v1.ParseManifest(strings.NewReader(manifestOf(t, e.repository+"@"+entry.Digest.String())))
		require.NoError(t, err)
		for _, layer := range manifest.Layers {
			if layer.Annotations["org.opencontainers.image.title"] == name {
				return framework.Exec(t, "crane", "blob", e.repository+"@"+layer.Digest.String())
			}
		}
	}
	require.Fail(t, "the image has no "+name)
	return ""
}

func manifestOf(t *testing.T, ref string) string { return framework.Exec(t, "crane", "manifest", ref) }

// scan returns what trivy reports.
func scan(t *testing.T, args ...string) (found []vulnerability) {
	type report struct {
		Results []struct{ Vulnerabilities []vulnerability }
	}

	cmd := exec.CommandContext(t.Context(), "trivy", append(args, "--scanners", "vuln", "--format", "json")...)
	for _, result := range outputOf[report](t, outcomeOf(t, cmd)).Results {
		found = append(found, result.Vulnerabilities...)
	}
	return found
}

// createTrivyDatabases creates local databases with these vulnerabilities and their jars, so that trivy downloads
// nothing. The formats are defined by aquasecurity/trivy-db and aquasecurity/trivy-java-db.
func createTrivyDatabases(t *testing.T, all []vulnerability) {
	dir := t.TempDir()
	t.Setenv("TRIVY_CACHE_DIR", dir)
	t.Setenv("TRIVY_IMAGE_SRC", "remote")
	t.Setenv("TRIVY_PLATFORM", "linux/arm64")
	for _, option := range []string{"SKIP_DB_UPDATE", "SKIP_JAVA_DB_UPDATE", "SKIP_VERSION_CHECK", "DISABLE_TELEMETRY"} {
		t.Setenv("TRIVY_"+option, "true")
	}
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		"db/metadata.json":      {Data: []byte(`{"Version": 2, "DownloadedAt": "2000-01-01T00:00:00Z"}`)},
		"java-db/metadata.json": {Data: []byte(`{"Version": 1}`)},
	}))

	// Kafka's jars do not state their group, so trivy looks it up.
	jars := `CREATE TABLE artifacts(id INTEGER PRIMARY KEY, group_id TEXT, artifact_id TEXT);
		CREATE TABLE indices(artifact_id INTEGER, version TEXT, sha1 BLOB, archive_type TEXT);`
	for id, v := range all {
		group, artifact, _ := strings.Cut(v.Package, ":")
		jars += fmt.Sprintf("INSERT INTO artifacts VALUES(%d, '%s', '%s');", id, group, artifact)
		jars += fmt.Sprintf("INSERT INTO indices VALUES(%d, '%s', x'00', 'jar');", id, exampleVersion)
	}
	framework.Exec(t, "sqlite3", filepath.Join(dir, "java-db/trivy-java.db"), jars)

	db, err := bbolt.Open(filepath.Join(dir, "db/trivy.db"), 0o600, nil)
	require.NoError(t, err)
	defer db.Close()
	require.NoError(t, db.Update(func(tx *bbolt.Tx) error {
		packages, err := tx.CreateBucket([]byte("maven::test"))
		require.NoError(t, err)
		details, err := tx.CreateBucket([]byte("vulnerability"))
		require.NoError(t, err)

		for _, v := range all {
			ranges, err := packages.CreateBucketIfNotExists([]byte(v.Package))
			require.NoError(t, err)
			require.NoError(t, ranges.Put([]byte(v.CVE), []byte(`{"VulnerableVersions": ["<= `+exampleVersion+`"]}`)))
			require.NoError(t, details.Put([]byte(v.CVE), []byte(`{"Severity": "HIGH"}`)))
		}
		return nil
	}))
}
