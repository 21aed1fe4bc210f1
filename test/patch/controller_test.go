package patch_test

import (
	"slices"
	"strings"
	"testing"

	"observer-patch/test/framework/tier"
)

// TestController covers every variant of upstream's KRaft controller.
func TestController(t *testing.T) {
	t.Parallel()
	newest := newMetadataHarness(t, "4.3.1", "")
	newest.compileTests(t, "rules", "controller")
	newest.compileHistories(t)
	ourTests := newest.classPath[:2:2] // binary compatible with all releases
	tests := []struct {
		name      string
		histories bool
		long      bool
	}{
		{name: "3.6.2"},
		{name: "3.7.1", long: true},
		{name: "3.9.2", histories: true, long: true},
		{name: "4.0.2", long: true},
		{name: "4.1.0", histories: true},
		{name: newest.version, histories: true},
	}
	for _, test := range tests {
		version := test.name
		t.Run(version, func(t *testing.T) {
			if test.long {
				tier.Long(t)
			}
			t.Parallel()
			h := newest
			if version != newest.version {
				h = newMetadataHarness(t, version, "")
				h.classPath = append(ourTests, h.classPath...)
			}
			t.Run("Rules", func(t *testing.T) {
				classes := []string{"ConfigTest", "ElectionTest", "FollowerTest", "ReassignmentTest", "SavedRecordsTest"}
				if strings.HasPrefix(version, "4.") {
					classes = append(classes, "ImageTest")
				}
				if slices.Contains(withTestJars, version) {
					classes = append(classes, "ControllerTest", "OverrideTest", "PlacementTest")
				}
				if strings.HasPrefix(version, "4.") && slices.Contains(withTestJars, version) {
					classes = append(classes, "ElrTest")
				}
				h.requirePass(t, classes...)
			})
			if test.histories {
				t.Run("Histories", func(t *testing.T) { randomHistories(t, h) })
			}
		})
	}
}
