package experiment

import (
	"fmt"
	"time"

	"github.com/samber/lo"

	"observer-patch/test/framework/localtest"
)

// CrashedSite describes the setup in which the comparison with MirrorMaker 2 crashes the site east.
type CrashedSite struct {
	// Spec has brokers 1 and 2 in east, behind a link, and broker 3 and the controller in west.
	Spec localtest.Spec
	// ClusterDefaults are the cluster defaults, as key=value.
	ClusterDefaults []string
	// Assignment is the replica assignment of the application's topic.
	Assignment [][]int32
	// Application holds the settings for Application.java, except for the addresses, the topic and the group.
	Application map[string]string
	RoundTrip   time.Duration
}

// NewCrashedSite returns that setup, so that a benchmark can use it too.
func NewCrashedSite() CrashedSite {
	spec := linkedSpec()
	spec.Properties = distantProperties(crashProfile)
	return CrashedSite{
		Spec:            spec,
		ClusterDefaults: observingFromWest(crashProfile),
		Assignment:      ledByEast(remoteObserver),
		Application: lo.Assign(lossSettings(crashProfile), map[string]string{
			"partitions":   fmt.Sprint(partitions),
			"record.bytes": fmt.Sprint(recordBytes),
		}),
		RoundTrip: lossRoundTrip,
	}
}

// lossSettings returns the settings of an application that runs while east is lost.
func lossSettings(p profile) map[string]string {
	return lo.Assign(prefixed("producer.", producerTuning), p.clients(), map[string]string{
		"rate":                          fmt.Sprint(lossRate),
		"burst":                         "1",
		"consumer.auto.offset.reset":    "earliest",
		"consumer.receive.buffer.bytes": "-1",
	})
}
