package quorum

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery/state"
	"observer-patch/test/framework/tier"
)

// These tests recover a KRaft quorum on the machine of controller 103 (see [host]). Controllers 101 and 102 are lost,
// and node 4 is a broker. A "copy" is another node's metadata directory, given with --from. A running broker "reports"
// the end of its metadata log by sending a Fetch request. batch takes an epoch, an offset and records.

func TestRefusalsChangeNothing(t *testing.T) {
	kerberos := []string{
		"listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT", "sasl.mechanism.controller.protocol=GSSAPI",
	}
	tests := []struct {
		name  string
		fault func(*host)
		kind  errkind.Kind
		// mentions is text that the error message must contain.
		mentions string
	}{
		{
			name: "the controller holds its lock",
			fault: func(h *host) {
				f, err := os.Create(filepath.Join(h.dir, ".lock"))
				require.NoError(h, err)
				h.Cleanup(func() { _ = f.Close() })
				// Kafka takes a POSIX record lock, but two such locks do not conflict within one process. The test takes an open
				// file description lock instead, which does conflict with the recovery's lock.
				require.NoError(h, unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
			},
			kind: errkind.Refused, mentions: "locked",
		},
		{name: "the port is in use", fault: func(h *host) { h.run(103) }, kind: errkind.Refused, mentions: "in use"},
		{name: "a majority survives", fault: func(h *host) { h.run(101) }, kind: errkind.Refused, mentions: "2 of 3"},
		{
			name: "another controller is running, and the local controller has no data",
			fault: func(h *host) {
				h.run(101)
				require.NoError(h, os.RemoveAll(h.dir))
				h.addCopy(h.nodeFiles(4))
			},
			kind: errkind.Refused, mentions: "found node 101",
		},
		{
			name:  "a broker is ahead",
			fault: func(h *host) { h.runBroker(clusterID, Position{Epoch: 2, Offset: 4}) },
			kind:  errkind.Refused, mentions: "offset 4 in epoch 2",
		},
		{
			name:  "a broker has a shorter log of a newer epoch",
			fault: func(h *host) { h.runBroker(clusterID, Position{Epoch: 3, Offset: 1}) },
			kind:  errkind.Refused, mentions: "offset 1 in epoch 3",
		},
		{
			name: "a broker is ahead of its copy",
			fault: func(h *host) {
				h.addCopy(h.nodeFiles(4, batch(2, 3, noOp)))
				h.runBroker(clusterID, Position{Epoch: 2, Offset: 5})
			},
			kind: errkind.Refused, mentions: "offset 5 in epoch 2",
		},
		{
			name: "only another cluster's broker reports",
			fault: func(h *host) {
				h.runBroker("other", Position{})
				h.options.Timeout = 50 * time.Millisecond
			},
			kind: errkind.Refused, mentions: "broker 4",
		},
		{
			name: "a broker cannot log in to report",
			fault: func(h *host) {
				h.run(4)
				h.configure(kerberos...)
			},
			kind: errkind.Refused, mentions: "GSSAPI",
		},
		{
			name:  "a copy from another cluster",
			fault: func(h *host) { h.addCopy(files{identityName: []byte("cluster.id=other\nnode.id=4"), ownSegment: nil}) },
			kind:  errkind.Refused, mentions: "cluster other",
		},
		{
			name:  "a copy without meta.properties",
			fault: func(h *host) { h.addCopy(files{ownSegment: nil}) },
			kind:  errkind.Invalid, mentions: identityName,
		},
		{
			name:  "a damaged copy, although it is not needed",
			fault: func(h *host) { h.addCopy(h.nodeFiles(4, batch(2, 9, noOp))) },
			kind:  errkind.Integrity, mentions: "offset 9",
		},
		{
			name:  "an unknown record",
			fault: func(h *host) { h.nodeFiles(103, batch(2, 3, metadataRecord(99, nil))).write(h, h.dir) },
			kind:  errkind.Refused, mentions: "type 99",
		},
		{
			name: "a migration from ZooKeeper",
			fault: func(h *host) {
				h.nodeFiles(103, batch(2, 3, metadataRecord(zkMigrationStateRecord, []byte{1}))).write(h, h.dir)
			},
			kind: errkind.Refused, mentions: "ZooKeeper",
		},
		{
			name:  "another node's directory",
			fault: func(h *host) { h.nodeFiles(4).write(h, h.dir) },
			kind:  errkind.Refused, mentions: "node 4",
		},
		{
			name:  "no metadata",
			fault: func(h *host) { require.NoError(h, os.RemoveAll(h.dir)) },
			kind:  errkind.Refused, mentions: "--from",
		},
		{
			name:  "a combined node without one of its disks",
			fault: func(h *host) { h.configure("process.roles=broker,controller", "log.dirs="+h.dir+","+h.dir+"2") },
			kind:  errkind.Refused, mentions: "data2",
		},
		{
			name:  "a broker's configuration",
			fault: func(h *host) { h.configure("process.roles=broker") },
			kind:  errkind.Invalid, mentions: "process.roles",
		},
		{
			name:  "a controller that no broker of a static quorum knows",
			fault: func(h *host) { h.configure(VotersKey + "=101@" + h.endpoints[101].Address()) },
			kind:  errkind.Invalid, mentions: "node 103",
		},
		{
			name:  "a voter without a port",
			fault: func(h *host) { h.configure(VotersKey + "=103@host") },
			kind:  errkind.Invalid, mentions: "103@host",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := newHost(t)
			test.fault(h)
			before := readFiles(t, h.root)
			_, err := Prepare(t.Context(), h.options)
			require.ErrorContains(t, err, test.mentions)
			assert.Equal(t, test.kind, errkind.Of(err))
			assert.Equal(t, before, readFiles(t, h.root))
		})
	}

	t.Run("a broker need not report if a copy of its log is given", func(t *testing.T) {
		h := newHost(t)
		h.run(4)
		h.configure(kerberos...)
		h.addCopy(h.nodeFiles(4))
		plan, _ := h.recover()
		assert.Len(t, plan.Warnings, 1)
	})
}

func TestStaticRecovery(t *testing.T) {
	h := newHost(t)
	h.configure(`ends.in.a.continuation=\`)
	h.runBroker(clusterID, Position{Epoch: 2, Offset: 3})
	before := readFiles(t, h.dir)
	before["controller.properties"] = readFiles(t, h.root)["controller.properties"]

	plan, result := h.recover()
	assert.Equal(t, []int32{101, 102}, plan.Unreachable)
	assert.Equal(t, []string{"west"}, plan.Racks)
	assert.Equal(t, result.Start.position(), h.log().end)
	assert.Equal(t, h.voters()[2:], h.configuredVoters())
	assert.NoFileExists(t, filepath.Join(h.dir, LogName, StateName))

	content, err := os.ReadFile(result.Backup)
	require.NoError(t, err)
	saved := files{}
	archive := tar.NewReader(bytes.NewReader(content))
	for header, err := archive.Next(); !errors.Is(err, io.EOF); header, err = archive.Next() {
		require.NoError(t, err)
		saved[header.Name], err = io.ReadAll(archive)
		require.NoError(t, err)
	}
	assert.Equal(t, before, saved)
}

func TestDynamicRecoveryOnANewHost(t *testing.T) {
	h := newHost(t)
	require.NoError(t, os.RemoveAll(h.dir))
	h.configure("advertised.listeners=CONTROLLER://kafka-3:9093")
	h.addCopy(h.nodeFiles(4,
		controlBatch(2, 3, kraftVersionControl, []byte{0, 1}),
		controlBatch(2, 4, votersControl, encodeOnlyVoter(h.voters()[0], [16]byte{}))))
	plan, _ := h.recover()
	assert.Equal(t, h.voters()[:1], plan.FormerVoters)
	voter := Member{ID: 103, Endpoints: []Endpoint{{Listener: "CONTROLLER", Host: "kafka-3", Port: 9093}}}
	assert.Equal(t, []Member{voter}, h.log().voters)
	assert.Equal(t, h.voters(), h.configuredVoters())
	id, err := readIdentity(h.dir)
	require.NoError(t, err)
	assert.Equal(t, clusterID, id.clusterID)
}

func TestARecoveryThatWasNotStartedYieldsToANewerCopy(t *testing.T) {
	h := newHost(t)
	_, first := h.recover()
	h.addCopy(h.nodeFiles(4, batch(2, 3, newTopic("late"))))
	plan, second := h.recover()
	assert.Equal(t, []string{"late", "orders"}, topicNames(h.log()))
	assert.Equal(t, h.voters(), plan.FormerVoters)
	assert.Greater(t, second.Start.Epoch, first.Start.Epoch)
	note := encodeConfig(kmsg.ConfigResourceTypeBroker, "", state.FormerVotersKey, "3")
	records := h.log().records
	assert.Equal(t, note, records[len(records)-2].value)
}

func TestCrashAtEveryChange(t *testing.T) {
	t.Cleanup(func() { beforeChange = func() {} })
	for name, isNew := range map[string]bool{"a survivor": false, "a new host": true} {
		t.Run(name, func(t *testing.T) {
			for survived := 0; ; survived++ {
				h := newHost(t)
				if isNew {
					require.NoError(t, os.RemoveAll(h.dir))
				}
				h.addCopy(h.nodeFiles(4, batch(2, 3, newTopic("late"))))
				if !h.crashAfter(survived) {
					require.Greater(t, survived, 6)
					return
				}
				if len(h.log().topics) < 2 {
					require.Equal(t, h.voters(), h.configuredVoters(),
						"the controller must not become the only voter while its log is stale")
				}
				plan, result := h.recover()
				require.Equal(t, h.voters(), plan.FormerVoters)
				require.Equal(t, []string{"late", "orders"}, topicNames(h.log()))
				require.Equal(t, result.Start.position(), h.log().end)
				require.Equal(t, h.voters()[2:], h.configuredVoters())
				require.Len(t, readFiles(t, filepath.Join(h.dir, LogName)), 2)
			}
		})
	}
}

// crashAfter runs a recovery, and simulates a crash after the given number of file system changes. It returns false if
// the recovery finished before the crash.
func (h *host) crashAfter(changes int) (crashed bool) {
	beforeChange = func() {
		if changes == 0 {
			crashed = true
			panic("crash")
		}
		changes--
	}
	defer func() {
		beforeChange = func() {}
		if crashed {
			_ = recover()
		}
	}()
	h.recover()
	return false
}

func TestFilesBelongToKafka(t *testing.T) {
	tier.CI(t)
	tier.Root(t)
	const kafka = 1234
	h := newHost(t)
	require.NoError(t, os.RemoveAll(filepath.Join(h.dir, LogName)))
	require.NoError(t, os.Chown(filepath.Join(h.dir, identityName), kafka, kafka))
	require.NoError(t, os.Chown(h.options.Config, kafka, kafka))
	h.addCopy(h.nodeFiles(4))
	_, result := h.recover()
	modes := map[string]os.FileMode{
		h.options.Config:              0o640,
		result.Backup:                 0o600,
		filepath.Join(h.dir, LogName): 0o755,
		filepath.Join(h.dir, LogName, snapshotAt(result.Start.Epoch, result.Start.Offset)): 0o644,
	}
	for path, mode := range modes {
		info, err := os.Stat(path)
		require.NoError(t, err)
		assert.EqualValues(t, kafka, info.Sys().(*syscall.Stat_t).Uid, path)
		assert.Equal(t, mode, info.Mode().Perm(), path)
	}
}

func TestAConfigurationThatCannotBeChangedIsReported(t *testing.T) {
	h := newHost(t)
	files{"controller.properties.part/in-the-way": nil}.write(t, h.root)
	_, result := h.recover()
	assert.NotEmpty(t, result.ConfigError)
	assert.Equal(t, h.voters(), h.configuredVoters())
}

func TestResponds(t *testing.T) {
	secure := httptest.NewTLSServer(nil)
	defer secure.Close()
	answers, _ := responds(t.Context(), secure.Listener.Addr().String())
	assert.True(t, answers, "a TLS listener")

	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer proxy.Close()
	go func() {
		for conn, err := proxy.Accept(); err == nil; conn, err = proxy.Accept() {
			_ = conn.Close()
		}
	}()
	answers, hangs := responds(t.Context(), proxy.Addr().String())
	assert.False(t, answers || hangs, "a proxy in front of a dead node")

	paused, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer paused.Close()
	ctx, expire := context.WithCancel(t.Context())
	defer expire()
	go func() {
		if conn, err := paused.Accept(); err == nil {
			defer conn.Close()
			_, _ = conn.Read(make([]byte, 1))
			expire()
		}
	}()
	_, hangs = responds(ctx, paused.Addr().String())
	assert.True(t, hangs, "a paused node")
}
