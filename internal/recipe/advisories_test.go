package recipe

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/advisory"
)

// The "accept" list of a recipe (observer-patch.yaml) records the CVEs and newer Kafka versions that the user has
// decided not to act on. Each entry is called an acceptance.

// A VEX document tells scanners which products have a CVE fixed. It may list the image only if the image contains no
// unpatched copy of the fixed jar.
func TestVEXCoversNoStockJar(t *testing.T) {
	const url = "pkg:maven/org.apache.kafka/kafka-clients@4.1.0"
	clients := bundle.Coordinates{Group: bundle.KafkaGroup, Artifact: "kafka-clients", Version: "4.1.0"}
	raft := bundle.Coordinates{Group: bundle.KafkaGroup, Artifact: "kafka-raft", Version: "4.1.0"}
	patched := bundle.Library{Coordinates: clients, SHA256: "patched", Evidence: "digest"}
	clients.Extension = "jar" // as in versions.lock
	with := func(other bundle.Library) []advisory.Product {
		return fixedProducts([]bundle.Resource{patched.Resource()}, []bundle.Library{patched, other}, []string{"image"})
	}

	jar := advisory.Product{ID: url + "?checksum=sha256:patched"}
	image := advisory.Product{ID: "image", Subcomponents: []string{url}}
	assert.Equal(t, []advisory.Product{jar, image}, with(patched))
	assert.Equal(t, []advisory.Product{jar, image}, with(bundle.Library{Coordinates: raft, SHA256: "stock"}))
	assert.Equal(t, []advisory.Product{jar}, with(bundle.Library{Coordinates: clients, SHA256: "stock"}))
	assert.Equal(t, []advisory.Product{jar}, with(bundle.Library{Embedded: []bundle.Coordinates{clients}}))
}

// projectWithOneCVE returns a project for Kafka 4.1.0 with one open CVE, CVE-2000-0001, which is fixed in 4.1.2.
func projectWithOneCVE(t *testing.T, keys string) *Project {
	recipe, err := readText(t, minimal+keys)
	require.NoError(t, err)
	require.True(t, matchesSchema(t, minimal+keys))

	list, err := advisory.Read([]byte(`date: "2000-01-01"
advisories: [{id: CVE-2000-0001, affected: "<4.1.2", fixed: [4.1.2], source: "https://a"}]`))
	require.NoError(t, err)
	return &Project{Recipe: recipe, Advisories: list}
}

func TestAnAcceptanceHoldsThroughItsLastDay(t *testing.T) {
	project := projectWithOneCVE(t, `advisories: error
accept:
- cve: CVE-2000-0001
  until: 2000-01-01
  reason: >
    A reason can have
    several lines.
`)

	// The clock of synctest starts on 2000-01-01, at midnight in UTC.
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(24*time.Hour - time.Second)
		require.NoError(t, project.checkAdvisories())

		time.Sleep(time.Second)
		require.Equal(t, errkind.Refused, errkind.Of(project.checkAdvisories()))
	})
}

func TestMistakesInAcceptances(t *testing.T) {
	for entries, key := range map[string]string{
		"{cve: CVE-2000-0001}":                                     "accept[0].reason",
		"{cve: all, reason: a}":                                    "accept[0].cve",
		"{release: 4.1, reason: a}":                                "accept[0].release",
		"{reason: a}":                                              "accept[0]",
		"{cve: CVE-2000-0001, release: 4.1.2, reason: a}":          "accept[0]",
		"{cve: CVE-2000-0001, reason: a, until: 2027-02-30}":       "accept[0].until",
		"{release: 4.1.2, reason: a}, {release: 4.1.2, reason: b}": "accept[1]",
	} {
		_, err := readText(t, minimal+"accept: ["+entries+"]")

		var mistake *Error
		require.ErrorAs(t, err, &mistake, entries)
		assert.Equal(t, key, mistake.Key, entries)
	}
}

func TestOnlyAnUnknownBugFixReleaseNeedsAction(t *testing.T) {
	project := projectWithOneCVE(t, `accept:
- {release: 4.1.3, reason: a}
- {release: 4.1.4, reason: a, until: 1999-01-01}`)
	tests := []struct {
		name        string
		release     string
		needsAction bool
	}{
		{name: "a version in the advisory list needs no action, because its CVEs are reported separately", release: "4.1.2"},
		{name: "an accepted version needs no action", release: "4.1.3"},
		{name: "a version whose acceptance has expired needs action", release: "4.1.4", needsAction: true},
		{name: "an unknown bug-fix version needs action", release: "4.1.5", needsAction: true},
		{name: "a later minor version needs no action", release: "4.2.1"},
	}
	for _, test := range tests {
		r := review{Project: project, current: semver.MustParse("4.1.0"), assessment: project.assess()}
		r.addVersion(semver.MustParse(test.release), "untested")
		assert.Equal(t, test.needsAction, r.findings[0].NeedsAction, test.name)
	}
}

func TestABackportOfOnlyTestsFixesNothing(t *testing.T) {
	recipe, err := readText(t, minimal+"patches: [{file: a.tgz, fixes: [CVE-2026-33557]}]")
	require.NoError(t, err)
	check := func(file string) error {
		text := "--- a/" + file + "\n+++ b/" + file + "\n@@ -1 +1 @@\n-a\n+b\n"
		project := Project{Recipe: recipe, Pipeline: &pipeline.Pipeline{ExtraPatches: patch.Series{{Text: []byte(text)}}}}
		return project.checkFixes()
	}

	require.NoError(t, check("core/src/main/java/A.java"))
	assert.Equal(t, errkind.Invalid, errkind.Of(check("core/src/test/java/A.java")))
}
