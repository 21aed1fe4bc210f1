package advisory_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/Masterminds/semver/v3"
	"github.com/openvex/go-vex/pkg/vex"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/upstream/advisory"
)

const sample = `date: "2026-01-01"
advisories:
- {id: CVE-2026-0001, affected: ">=4.0.0 <4.0.2 || >=4.1.0 <4.1.2", fixed: [4.0.2, 4.1.2], source: "https://a"}
- {id: CVE-2026-0002, affected: "<4.2.2", fixed: [4.2.2], source: "https://b"}
`

func read(t *testing.T, text string) *advisory.List {
	list, err := advisory.Read([]byte(text))
	require.NoError(t, err)
	return list
}

// In each case, release is the Kafka version in use, and fixed lists the CVEs that backports fix. open is the expected
// number of remaining CVEs, and upgrades lists the suggested versions.
func TestAssess(t *testing.T) {
	tests := []struct {
		name     string
		release  string
		fixed    []string
		open     int
		upgrades []string
	}{
		{
			name:     "a fix in the same minor version is suggested first",
			release:  "4.0.0",
			open:     2,
			upgrades: []string{"4.0.2", "4.2.2"},
		},
		{name: "an older minor version is never suggested", release: "4.1.0", open: 2, upgrades: []string{"4.1.2", "4.2.2"}},
		{name: "a vendor's build", release: "4.1.0-acme", open: 2, upgrades: []string{"4.1.2", "4.2.2"}},
		{name: "a backport", release: "4.1.0", fixed: []string{"CVE-2026-0001"}, open: 1, upgrades: []string{"4.2.2"}},
		{name: "no advisory affects the version", release: "4.2.2", upgrades: []string{}},
	}
	for _, test := range tests {
		got := read(t, sample).Assess(semver.MustParse(test.release), test.fixed)
		upgrades := lo.Map(got.Upgrades, func(u advisory.Upgrade, _ int) string { return u.Release.String() })

		assert.Len(t, got.Open, test.open, test.name)
		assert.Equal(t, test.upgrades, upgrades, test.name)
	}
}

func TestAssessMarksUntestedUpgrades(t *testing.T) {
	list := read(t, sample)
	list.Supported = []*semver.Version{semver.MustParse("4.1.2")}

	upgrades := list.With(advisory.Proposal{}).Assess(semver.MustParse("4.1.0"), nil).Upgrades
	require.Len(t, upgrades, 2)
	assert.False(t, upgrades[0].Untested)
	assert.True(t, upgrades[1].Untested)
}

func TestReadRejects(t *testing.T) {
	for valid, invalid := range map[string]string{
		"2026-01-01":          "yesterday",
		"CVE-2026-0002":       "CVE-2026-0001",
		"CVE-2026-0001":       "KAFKA-1",
		`affected: "<4.2.2",`: "",
		"<4.2.2":              "most",
		"[4.2.2]":             "[4.2.1]",
		"[4.0.2, 4.1.2]":      "[null]",
		"https://b":           "hearsay",
	} {
		_, err := advisory.Read([]byte(strings.Replace(sample, valid, invalid, 1)))
		assert.Error(t, err, "%q for %q", invalid, valid)
	}
}

func TestTheEmbeddedList(t *testing.T) {
	text, err := fs.ReadFile(observerpatch.Data(), advisory.FileName)
	require.NoError(t, err)

	forgedTokens, isListed := read(t, string(text)).Find("CVE-2026-33557")
	require.True(t, isListed)
	for release, affected := range map[string]bool{"4.0.2": false, "4.1.0": true, "4.1.1": true, "4.1.2": false} {
		assert.Equal(t, affected, forgedTokens.Affects(semver.MustParse(release)), release)
	}
}

func TestVEXIsValid(t *testing.T) {
	const jar = "pkg:maven/org.apache.kafka/kafka-clients@4.1.0"
	product := advisory.Product{ID: "pkg:oci/kafka", Subcomponents: []string{jar}}
	backports := []advisory.Backport{{File: "jwt.diff", Fixes: []string{"CVE-2026-33557"}}}
	date := time.Unix(0, 0)

	text, err := advisory.VEX([]advisory.Product{product}, backports, date)
	require.NoError(t, err)
	document, err := vex.Parse(text)
	require.NoError(t, err)

	statements := document.Matches("CVE-2026-33557", product.ID, []string{jar})
	require.Len(t, statements, 1)
	require.NoError(t, statements[0].Validate())
	assert.Equal(t, vex.StatusFixed, statements[0].Status)
	assert.True(t, date.Equal(*document.Timestamp))
	assert.Empty(t, document.Matches("CVE-2026-35554", product.ID, []string{jar}))
}

func osvRecord(id, events string) string {
	return `{"id": "GHSA-x", "aliases": ["` + id + `"], "summary": "a: b", "affected": [{
		"package": {"name": "org.apache.kafka:kafka-clients"}, "ranges": [{"type": "ECOSYSTEM", "events": ` + events + `}]}]}`
}

// Propose queries the OSV database for CVEs that the list omits (New), or that affect more versions than listed
// (Wider).
func TestPropose(t *testing.T) {
	old := osvRecord("CVE-2018-0001", `[{"introduced": "0.9.0.0"}, {"fixed": "0.10.2.2"}]`)
	wider := osvRecord("CVE-2026-0001", `[{"introduced": "0"}, {"last_affected": "4.1.1"}]`)
	unlisted := osvRecord("CVE-2026-0003", `[{"introduced": "4.0.0"}, {"fixed": "4.1.1"}]`)
	pages := map[string]string{
		"":       `{"vulns": [` + old + `,` + wider + `], "next_page_token": "second"}`,
		"second": `{"vulns": [` + unlisted + `]}`,
	}

	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/query", func(w http.ResponseWriter, r *http.Request) {
		var request struct {
			Token string `json:"page_token"`
		}
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&request))
		fmt.Fprint(w, pages[request.Token])
	})
	server := httptest.NewServer(mux)
	defer server.Close()

	releases := []*semver.Version{semver.MustParse("3.9.2"), semver.MustParse("4.1.0")}
	proposal, err := read(t, sample).Propose(t.Context(), server.URL, releases)
	require.NoError(t, err)
	require.Len(t, proposal.New, 1)
	require.Len(t, proposal.Wider, 1)

	merged := read(t, sample).With(proposal)
	assert.Len(t, merged.Assess(releases[0], nil).Open, 2, "with the wider range")
	assert.Len(t, merged.Assess(releases[1], nil).Open, 3, "with the new CVE")

	updated, err := proposal.AppendTo([]byte(sample))
	require.NoError(t, err)
	assert.Len(t, read(t, string(updated)).Assess(releases[1], nil).Open, 3)

	_, err = read(t, sample).Propose(t.Context(), server.URL+"/elsewhere", releases)
	assert.Error(t, err, "a failed query must be an error, not an empty result")
}
