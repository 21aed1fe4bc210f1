package watch_test

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/fakekafka"
)

// In the [fixture], orders is on brokers 1 to 4, and brokers 4 and 5 are observers. f.scan(d, ids) waits for d, lets
// the watcher scan once, and requires that the observer list is then ids. For example, "5" means that broker 4 is
// promoted.

// failPromotion kills two full replicas, and fails the watcher's promotion request with err. Calling the returned
// function applies that request to the cluster, as if it had arrived late.
func (f *fixture) failPromotion(err error) (deliver func()) {
	var held kmsg.Request
	f.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if !fakekafka.Mutates(req) {
			return nil
		}
		held = req
		return err
	})
	f.Kill(1, 2)
	f.scan(0, "4,5")
	f.Intercept(nil)
	require.NotNil(f, held)
	return func() {
		_, err := f.Request(f.Context(), held)
		require.NoError(f, err)
	}
}

// rejectLogin makes brokers fail every request with the error that crypto/tls returns for an expired certificate.
func (f *fixture) rejectLogin(brokers ...int32) {
	f.Intercept(func(_ int, broker int32, _ kmsg.Request) error {
		if slices.Contains(brokers, broker) {
			return &net.OpError{Op: "remote error", Err: errors.New("tls: expired certificate")}
		}
		return nil
	})
}

var faults = map[string]func(f *fixture){
	// Below min.insync.replicas the log does not grow, so a replica that does not fetch still appears caught up.
	"a full replica that never rejoins": func(f *fixture) {
		// Demote broker 2 briefly, so that it leaves the ISR with a complete log.
		f.SetDefault(idsKey, "2,4,5")
		f.Pause(2)
		f.SetDefault(idsKey, "4,5")
		f.Kill(1)
		f.scan(0, "4,5")
		require.Empty(f, f.Write("orders", 1))
		f.scan(20*time.Second, "4,5")
		f.scan(20*time.Second, "5")
		require.NotEmpty(f, f.Write("orders", 1))
	},
	"a promoted observer that never joins": func(f *fixture) {
		f.CreateTopic("payments", 1, []int32{1, 2, 3, 4, 5})
		f.Pause(4)
		f.failOver()
		f.scan(0, "5")
		f.scan(time.Minute, "")
		require.NotEmpty(f, f.Write("payments", 1))
	},
	"an operator edits the list before the outcome is known": func(f *fixture) {
		f.failPromotion(context.DeadlineExceeded)
		f.SetDefault(idsKey, "4")
		f.restart()
		f.scan(time.Hour, "4")
	},
	"an operator edits the list twice in one incident": func(f *fixture) {
		f.failOver()
		f.SetDefault(idsKey, "")
		f.scan(0, "")
		f.SetDefault(idsKey, "4")
		f.Kill(4)
		f.Start(4)
		f.scan(time.Hour, "4")
	},
	"a server error hides a successful request": func(f *fixture) {
		f.failPromotion(kerr.UnknownServerError)()
		f.scan(0, "5")
		f.Start(1, 2)
		f.scan(time.Hour, "4,5")
	},
	"a request commits when the quorum returns": func(f *fixture) {
		deliver := f.failPromotion(context.DeadlineExceeded)
		f.Kill(101, 102)
		f.scan(time.Minute, "4,5")
		f.Start(101, 102)
		deliver()
		f.scan(0, "5")
		f.Start(1, 2)
		f.scan(time.Hour, "4,5")
	},
	"restarted brokers reject the watcher's certificate": func(f *fixture) {
		f.rejectLogin(1, 2)
		f.scan(0, "4,5")
		f.scan(time.Hour, "4,5")
		require.NotContains(f, f.log.String(), "broker-unresponsive")
		require.Contains(f, f.log.String(), "expired certificate")
	},
	"a full replica that is about to rejoin rejects the watcher's certificate": func(f *fixture) {
		f.SetDefault(idsKey, "2,4,5")
		f.Pause(2)
		f.SetDefault(idsKey, "4,5")
		f.Kill(1)
		f.rejectLogin(2)
		f.scan(0, "4,5")
		f.scan(time.Minute, "5") // it has not joined, so the outage is real
	},
	"a lost request is repeated": func(f *fixture) {
		f.failPromotion(context.DeadlineExceeded)
		f.scan(time.Minute, "5")
	},
	"a full disk has torn the last audit record": func(f *fixture) {
		require.NoError(f, os.WriteFile(f.auditLog(), []byte(`{"time":"20`), 0o600))
		f.failOver()
		text, err := os.ReadFile(f.auditLog())
		require.NoError(f, err)
		_, intact, _ := strings.Cut(string(text), "\n")
		require.Equal(f, "promote promoted", f.events([]byte(intact)))
	},
	"one of two sites fails broker by broker": func(f *fixture) {
		f.SetDefault("observer.topic.sites.racks", "d")
		f.CreateTopic("sites", 1, []int32{1, 2, 4, 5})
		f.SetTopicConfig("orders", "min.insync.replicas", "1")
		before := f.Defaults()
		f.scan(0, "4,5")
		for _, change := range []func(...int32){f.Kill, f.Start} {
			for _, broker := range []int32{1, 2} {
				change(broker)
				f.restart()
				f.scan(time.Hour, "4,5")
				require.NotEmpty(f, f.Write("sites", 1))
			}
		}
		require.Equal(f, before, f.Defaults())
	},
}

func TestFaults(t *testing.T) {
	for name, test := range faults {
		for _, version := range []string{"3.6", "4.1"} {
			t.Run(name+"/"+version, func(t *testing.T) { withFixture(t, version, test) })
		}
	}
}
