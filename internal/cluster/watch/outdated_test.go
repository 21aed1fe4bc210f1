package watch_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/fakekafka"
)

// disconnect5 makes broker 5 keep its current view of the cluster.
func (f *fixture) disconnect5() { f.Cut([]int32{5}, []int32{1, 2, 3, 4, 101, 102, 103}) }

// In these histories, scanOutdated is like [fixture.scan], but only broker 5 responds.
var outdatedViews = map[string]func(f *fixture, scanOutdated func(after time.Duration, policy string)){
	"it lacks the promotion": func(f *fixture, scanOutdated func(time.Duration, string)) {
		f.disconnect5()
		f.failOver()
		scanOutdated(0, on)
		f.Heal()
		f.Start(1, 2)
		f.scan(time.Hour, off)
	},
	"it lacks a promotion whose outcome is unknown": func(f *fixture, scanOutdated func(time.Duration, string)) {
		f.disconnect5()
		f.failPromotion(context.DeadlineExceeded)()
		scanOutdated(time.Minute, on)
		f.Heal()
		f.scan(0, on)
		f.Start(1, 2)
		f.scan(time.Hour, off)
	},
	"it resembles a demotion that was lost": func(f *fixture, scanOutdated func(time.Duration, string)) {
		f.disconnect5()
		f.failOver()
		f.Start(1, 2)
		f.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if fakekafka.Mutates(req) {
				return context.DeadlineExceeded
			}
			return nil
		})
		f.scan(time.Hour, on)
		scanOutdated(0, on)
		f.Heal()
		f.scan(time.Hour, off)
	},
	"it lacks an operator's change in this incident": func(f *fixture, scanOutdated func(time.Duration, string)) {
		f.disconnect5()
		f.failOver()
		f.SetDefault(policyKey, none)
		f.Kill(4)
		f.Start(4)
		f.scan(0, none)
		scanOutdated(time.Minute, none)
		f.scan(0, none)
	},
	"it lacks an operator's change after the last incident": func(f *fixture, scanOutdated func(time.Duration, string)) {
		f.failOver()
		f.disconnect5()
		f.Start(1, 2)
		f.setPolicy(none)
		f.scan(time.Hour, none)
		f.Kill(1, 2)
		scanOutdated(0, none)
		f.Heal()
		f.scan(0, on)
	},
}

func TestAnOutdatedView(t *testing.T) {
	// If the quorum cannot be described, nothing says that broker 5 is disconnected. ZooKeeper mode is like that.
	quorumErrors := map[string]error{"known quorum": nil, "unknown quorum": kerr.ClusterAuthorizationFailed}
	for name, test := range outdatedViews {
		for variant, quorumErr := range quorumErrors {
			t.Run(name+"/"+variant, func(t *testing.T) {
				withFixture(t, "4.1", func(f *fixture) {
					test(f, func(after time.Duration, policy string) {
						tool, others := []int32{fakekafka.Tool}, []int32{1, 2, 3, 4}
						f.failDescribeQuorum(quorumErr)
						f.Cut(tool, others)
						f.scan(after, policy)
						f.Connect(tool, others)
						f.Intercept(nil)
					})
				})
			})
		}
	}
}

func TestWhileHalfOfTheBrokersAreSilent(t *testing.T) {
	withSpec(t, fakekafka.Spec{Racks: strings.Fields("a b c d d e")}, func(f *fixture) {
		f.failDescribeQuorum(kerr.ClusterAuthorizationFailed)
		f.Cut([]int32{fakekafka.Tool}, []int32{5, 6})
		f.failOver() // a promotion does not wait
		f.Heal()
		f.scan(0, on)

		f.SetDefault(policyKey, none)
		f.Kill(4)
		f.Start(4)
		f.Cut([]int32{fakekafka.Tool}, []int32{5, 6})
		f.scan(0, none) // an operator's change is kept
		f.Heal()
		f.scan(0, none)
	})
}

func (f *fixture) failDescribeQuorum(err error) {
	f.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if req.Key() == kmsg.DescribeQuorum.Int16() {
			return err
		}
		return nil
	})
}
