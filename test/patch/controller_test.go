package patch_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/samber/lo"

	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// TestController runs the Java unit tests of the patched KRaft controller. It also runs random histories, which are
// simulated sequences of failures and requests during which invariants are checked.
func TestController(t *testing.T) {
	t.Parallel()
	testController(t, minimal(brokerVersion))
}

func TestControllerOnTheFullProfile(t *testing.T) {
	tier.CI(t)
	t.Parallel()
	testController(t, full(brokerVersion))
}

func testController(t *testing.T, b build) {
	h := newMetadataHarness(t, b, "")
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
	forEachProfile(t, maventest.Target(t, "latest").Release.String(), testControllerVariants)
}

func testControllerVariants(t *testing.T, latest build) {
	newest := newMetadataHarness(t, latest, "")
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
				h = newMetadataHarness(t, build{test.version, latest.profile}, "")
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
	classes := h.testsIn(t, "rules")
	if strings.HasPrefix(h.version, "4.") {
		classes = append(classes, "ImageTest")
	}
	if slices.Contains(withTestJars, h.version) {
		classes = append(classes, lo.Without(h.testsIn(t, "controller"), "ImageTest", "ElrTest")...)
	}
	if strings.HasPrefix(h.version, "4.") && slices.Contains(withTestJars, h.version) {
		classes = append(classes, "ElrTest")
	}
	h.requirePass(t, classes...)
}
