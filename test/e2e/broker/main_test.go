// Package broker tests the broker patch on real clusters, through the Kafka protocol, JMX and the log directories.
package broker

import (
	"os"
	"testing"

	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/mounttest"
)

func TestMain(m *testing.M) { os.Exit(mounttest.Main(m)) }

// start starts a cluster with JMX and min.insync.replicas=1.
func start(t *testing.T, spec localtest.Spec) framework.Fixture {
	return startIn(t, framework.ClusterDir(t), spec)
}

func startIn(t *testing.T, dir string, spec localtest.Spec) framework.Fixture {
	spec.JMX = true
	spec.Properties = framework.LedgerProperties(spec.Properties)
	return framework.StartIn(t, dir, spec)
}

// startMinimal is like start, for the default profile.
func startMinimal(t *testing.T, spec localtest.Spec) framework.Fixture {
	spec.JMX = true
	spec.Properties = framework.LedgerProperties(spec.Properties)
	return framework.StartMinimal(t, spec)
}

// clearObservers sets an empty observer list for the topic.
func clearObservers(f framework.Fixture, topic string) {
	f.Set("observer.topic."+topic+".broker.ids", "")
}
