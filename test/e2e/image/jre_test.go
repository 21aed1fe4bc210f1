// These tests build a patched image from a Kafka tarball and a base image that contains only Java, and check that a
// broker starts in it.

package image

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

func TestImageFromJRE(t *testing.T) {
	tier.CI(t)
	requireImageFromJRE(t, runtime.GOARCH)
}

func TestImageFromJREUnderEmulation(t *testing.T) {
	tier.Shard(t, "emulation")
	archive := requireImageFromJRE(t, map[string]string{"amd64": "arm64", "arm64": "amd64"}[runtime.GOARCH])
	clitest.MustRun(t, "verify", archive)
}

// requireImageFromJRE builds and starts an image, and returns the path of its archive.
func requireImageFromJRE(t *testing.T, arch string) string {
	requireContainers(t)
	dir := t.TempDir()

	kafkaBase(t, framework.Version, arch) // as a side effect, builds the Java-only image used below
	jre := filepath.Join(dir, "jre")
	const name = "localhost/observer-patch-test/jre"
	derive(t, "--platform=linux/"+arch+" localhost/observer-patch-test/java:"+arch, name,
		"ENV JAVA_HOME=/usr/lib/jvm/default-java PATH=/usr/bin:/bin\n")
	run(t, "podman", "save", "--format=oci-dir", "--uncompressed", "-o", jre, name)

	archive := filepath.Join(dir, "kafka.tar")
	image := startRegistry(t) + "/kafka:jre"
	tarball := pack(t, stockHome(t, framework.Version))
	command := []string{"image", framework.Bundle(t, framework.Version), "--tarball", tarball}
	command = append(command, "--add-library", "io.prometheus.jmx:jmx_prometheus_javaagent:1.0.1")
	clitest.MustRun(t, append(command, "--base", jre, "--out", archive, "--push", image)...)

	refused := clitest.Run(t, append(command, "--base", archive, "--dry-run")...)
	require.Equal(t, exit.Refused, refused.Code, "a base that contains Kafka must be refused: %s", refused.Output())

	run(t, "podman", "pull", "--tls-verify=false", "--platform=linux/"+arch, image)
	t.Cleanup(func() { remove(t, image) })

	require.Equal(t, "1000:1000", strings.TrimSpace(run(t, "podman", "inspect", "--format={{.Config.User}}", image)))

	exporter := framework.Loopback(framework.ReservePort(t))
	b := startWith(t, image, func(client, controller int) []string {
		config := filepath.Join(dir, "server.properties")
		require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, serverProperties, client, controller), 0o644))
		return []string{
			"--user=12345:12345",
			"--read-only",
			"--volume=/var/lib/kafka",
			"--env=CLUSTER_ID=5L6g3nShT-eMCtK--X86sw",
			"--env=KAFKA_OPTS=-javaagent:/opt/kafka/libs/jmx_prometheus_javaagent-1.0.1.jar=" + exporter + ":/etc/jmx.yaml",
			"-v", framework.RepositoryPath(t, "monitoring/jmx-exporter.yaml") + ":/etc/jmx.yaml",
			"-v", config + ":/etc/kafka/server.properties",
			image,
		}
	})
	b.requireRecompression(t)
	require.Equal(t, "12345", b.exec(t, "id", "-G"))
	require.Empty(t, b.exec(t, "find", "/opt/kafka", "-perm", "/go+w", "-o", "!", "-uid", "0"), "only root can write")
	require.Contains(t, b.exec(t, "cat", "/opt/kafka/NOTICE"), "the observer-patch authors")

	response, err := http.Get("http://" + exporter + "/metrics")
	require.NoError(t, err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Contains(t, string(metrics), "kafka_server_replicamanager_underreplicatedpartitions")
	return archive
}

const serverProperties = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://localhost:%[1]d,CONTROLLER://localhost:%[2]d
controller.quorum.voters=1@localhost:%[2]d
controller.listener.names=CONTROLLER
log.dirs=/var/lib/kafka/data
initial.broker.registration.timeout.ms=600000
`
