// This file starts a broker from an image with Podman, and checks that it works.

package image

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework"
)

// broker is a containerized broker on a host port.
type broker struct{ name, addr string }

// start runs the image and waits for the broker, which takes minutes under emulation.
func start(t *testing.T, image string) broker {
	t.Helper()
	return startWith(t, image, func(client, controller int) []string {
		return []string{image, "/etc/kafka/start", fmt.Sprint(client), fmt.Sprint(controller)}
	})
}

// startWith is like start, but calls arguments with the broker's two ports to get the final arguments of 'podman run'.
func startWith(t *testing.T, image string, arguments func(client, controller int) []string) broker {
	t.Helper()
	client := framework.ReservePort(t)
	controller := framework.ReservePort(t)
	b := broker{name: fmt.Sprintf("observer-patch-test-%d", client), addr: fmt.Sprintf("localhost:%d", client)}
	began := time.Now()
	detached := []string{"run", "-d", "--timeout=1200", "--pull=never", "--network=host", "--name=" + b.name}
	run(t, "podman", append(detached, arguments(client, controller)...)...)
	t.Cleanup(func() {
		out, err := exec.Command("podman", "rm", "-f", "--volumes", "-t=0", b.name).CombinedOutput()
		require.NoError(t, err, "%s", out)
	})
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.addr))
	require.NoError(t, err)
	defer cl.Close()
	ended := func() bool {
		out, err := exec.Command("podman", "inspect", "--format={{.State.Running}}", b.name).Output()
		return err != nil || strings.TrimSpace(string(out)) != "true"
	}
	// A broker responds before its own metadata lists it, and topics cannot be created until then.
	ready := func() bool {
		m, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl)
		return err == nil && len(m.Brokers) > 0
	}
	assert.Eventually(t, func() bool { return ready() || ended() }, 10*time.Minute, 100*time.Millisecond)
	require.True(t, ready(), "the broker does not answer:\n%s", b.logs(t))
	t.Logf("%s answers after %.1f s", image, time.Since(began).Seconds())
	return b
}

func (b broker) logs(t *testing.T) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "podman", "logs", b.name).CombinedOutput()
	require.NoError(t, err)
	return string(out)
}

// exec runs a command in the container and returns what it printed.
func (b broker) exec(t *testing.T, command ...string) string {
	t.Helper()
	return run(t, "podman", append([]string{"exec", b.name}, command...)...)
}

// requireRecompression sends records to topics with another compression.type, so that the broker has to load the
// native libraries of both codecs, and reads them back. lz4-java silently falls back to Java if its library does not
// load.
func (b broker) requireRecompression(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	codecs := map[string]kgo.CompressionCodec{
		"zstd":   kgo.ZstdCompression(),
		"snappy": kgo.SnappyCompression(),
		"lz4":    kgo.Lz4Compression(),
	}
	for from, to := range map[string]string{"zstd": "snappy", "snappy": "lz4", "lz4": "zstd"} {
		topic := from + "-to-" + to
		cl, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.DefaultProduceTopic(topic),
			kgo.ProducerBatchCompression(codecs[from]), kgo.ConsumeTopics(topic),
			kgo.UnknownTopicRetries(-1)) // the broker learns of the topic after the controller has created it
		require.NoError(t, err)
		defer cl.Close()
		created, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 1, map[string]*string{"compression.type": &to}, topic)
		require.NoError(t, err)
		require.NoError(t, created.Err)
		value := strings.Repeat("a ledger entry; ", 100)
		require.NoError(t, cl.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(), topic)
		fetched := cl.PollFetches(ctx)
		require.NoError(t, fetched.Err(), topic)
		require.Len(t, fetched.Records(), 1)
		require.Equal(t, value, string(fetched.Records()[0].Value))
	}
	loaded := b.exec(t, "cat", "/proc/1/maps")
	for _, library := range []string{"libzstd-jni", "libsnappyjava", "liblz4-java"} {
		require.Contains(t, loaded, library)
	}
}
