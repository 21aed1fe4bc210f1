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

	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
)

// In the [fixture], orders is on brokers 1 to 4, and brokers 4 and 5 are observers. f.scan(d, policy) waits for d, lets
// the watcher scan once, and requires that this is then the default promotion policy.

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
	f.scan(0, off)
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
	"an operator turns the policy off before the outcome is known": func(f *fixture) {
		f.failPromotion(context.DeadlineExceeded)()
		f.SetDefault(policyKey, none)
		f.Kill(4)
		f.Start(4)
		f.restart()
		f.scan(time.Hour, none)
	},
	"an operator turns the policy on before the outcome is known": func(f *fixture) {
		f.failPromotion(context.DeadlineExceeded)
		f.setPolicy(on)
		f.scan(0, on)
		f.Start(1, 2)
		f.scan(time.Hour, on)
	},
	"an operator changes a part of a promotion whose outcome is unknown": func(f *fixture) {
		const key = "observer.topic.manual.promotion"
		f.CreateTopic("manual", 1, []int32{1, 2, 3, 4})
		f.SetDefault(key, none)
		f.failPromotion(context.DeadlineExceeded)()
		f.SetDefault(key, string(kafka.Always))
		f.scan(time.Minute, on)
		f.Start(1, 2)
		f.scan(time.Hour, off)
		require.Equal(f, string(kafka.Always), f.Defaults()[key])
	},
	"a server error hides a successful request": func(f *fixture) {
		f.failPromotion(kerr.UnknownServerError)()
		f.scan(0, on)
		f.Start(1, 2)
		f.scan(time.Hour, off)
	},
	"a request commits when the quorum returns": func(f *fixture) {
		deliver := f.failPromotion(context.DeadlineExceeded)
		f.Kill(101, 102)
		f.scan(time.Minute, off)
		f.Start(101, 102)
		deliver()
		f.scan(0, on)
		f.Start(1, 2)
		f.scan(time.Hour, off)
	},
	"restarted brokers reject the watcher's certificate": func(f *fixture) {
		f.rejectLogin(1, 2)
		f.scan(0, off)
		f.scan(time.Hour, off)
		require.NotContains(f, f.log.String(), "broker-unresponsive")
		require.Contains(f, f.log.String(), "expired certificate")
	},
	"a lost request is repeated": func(f *fixture) {
		f.failPromotion(context.DeadlineExceeded)
		f.scan(time.Minute, on)
		require.Equal(f, "started promote failed promote promoted", f.audited())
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
		f.scan(0, off)
		for _, change := range []func(...int32){f.Kill, f.Start} {
			for _, broker := range []int32{1, 2} {
				change(broker)
				f.restart()
				<-time.After(time.Hour)
				f.scans(1)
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
