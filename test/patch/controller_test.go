package patch_test

import (
	"slices"
	"strings"
	"testing"

	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// TestController runs the Java unit tests of the patched KRaft controller. It also runs random histories, which are
// simulated sequences of failures and requests during which invariants are checked.
func TestController(t *testing.T) {
	t.Parallel()
	h := newMetadataHarness(t, brokerVersion, "")
	h.compileTests(t, "rules", "controller")
	h.compileHistories(t)

	t.Run("Rules", func(t *testing.T) { testControllerRules(t, h) })
	t.Run("Histories", func(t *testing.T) { randomHistories(t, *h, shortRun) })
}

// TestControllerVariants runs the controller tests, and more random histories, on Kafka versions whose KRaft
// controllers differ from each other.
func TestControllerVariants(t *testing.T) {
	tier.Shard(t, "patch")
	t.Parallel()
	newest := newMetadataHarness(t, maventest.Target(t, "latest").Release.String(), "")
	newest.compileTests(t, "rules", "controller")
	newest.compileHistories(t)
	ourTests := newest.classPath[:2:2] // these classes work with all Kafka versions
	tests := []struct {
		version   string
		histories bool
	}{
		{version: "3.6.2"},
		{version: "3.7.1"},
		{version: "3.9.2", histories: true},
		{version: "4.0.2"},
		{version: "4.1.0", histories: true},
		{version: newest.version, histories: true},
	}
	for _, test := range tests {
		t.Run(test.version, func(t *testing.T) {
			t.Parallel()
			h := newest
			if test.version != newest.version {
				h = newMetadataHarness(t, test.version, "")
				h.classPath = append(ourTests, h.classPath...)
			}
			t.Run("Rules", func(t *testing.T) { testControllerRules(t, h) })
			if test.histories {
				t.Run("Histories", func(t *testing.T) { randomHistories(t, *h, *count) })
			}
		})
	}
}

// testControllerRules runs the Java tests that apply to the Kafka version of the harness.
func testControllerRules(t *testing.T, h *harness) {
	classes := []string{
		"ConfigTest", "ElectionTest", "FollowerTest", "LineageRulesTest", "ReassignmentTest", "SavedRecordsTest",
	}
	if strings.HasPrefix(h.version, "4.") {
		classes = append(classes, "ImageTest")
	}
	if slices.Contains(withTestJars, h.version) {
		classes = append(classes, "ControllerTest", "OverrideTest", "PlacementTest", "ProposalTest")
	}
	if strings.HasPrefix(h.version, "4.") && slices.Contains(withTestJars, h.version) {
		classes = append(classes, "ElrTest")
	}
	h.requirePass(t, classes...)
}
