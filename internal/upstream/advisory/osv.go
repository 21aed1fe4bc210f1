package advisory

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/Masterminds/semver/v3"
	"github.com/goccy/go-yaml"
	"github.com/samber/lo"

	"observer-patch/internal/stall"
	"observer-patch/internal/textutil"
)

// OSV is the address of the public vulnerability database; see https://google.github.io/osv.dev/post-v1-query/.
const OSV = "https://api.osv.dev"

const (
	mavenGroup   = "org.apache.kafka:"
	queryTimeout = 5 * time.Minute
	silenceLimit = time.Minute
)

// artifacts lists the Maven artifacts under which Kafka's CVEs can be filed.
var artifacts = []string{
	"kafka", "kafka_2.12", "kafka_2.13", "kafka-clients", "kafka-metadata", "kafka-raft", "kafka-server",
	"kafka-server-common", "kafka-storage", "kafka-group-coordinator", "kafka-streams", "kafka-tools",
	"connect-api", "connect-runtime", "connect-mirror",
}

// osvRecord has the fields of the OSV schema that an [Advisory] needs.
type osvRecord struct {
	ID        string   `json:"id"`
	Aliases   []string `json:"aliases"`
	Summary   string   `json:"summary"`
	Withdrawn string   `json:"withdrawn"`
	Affected  []struct {
		Package struct {
			Name string `json:"name"`
		} `json:"package"`
		Ranges   []osvRange `json:"ranges"`
		Versions []string   `json:"versions"`
	} `json:"affected"`
}

type osvRange struct {
	Type   string `json:"type"`
	Events []struct {
		Introduced   string `json:"introduced"`
		Fixed        string `json:"fixed"`
		LastAffected string `json:"last_affected"`
	} `json:"events"`
}

// Proposal holds suggested updates to advisories.yaml, based on OSV's records.
type Proposal struct {
	// New are the advisories that the list lacks.
	New []Advisory `json:"new"`
	// Wider are the known advisories for which OSV reports more affected Kafka versions. Each carries OSV's range.
	Wider []Advisory `json:"wider"`
}

// Propose compares the list with the records that the OSV server has for the given Kafka versions. server is a base
// URL. Withdrawn records and records without a CVE ID are ignored.
func (l *List) Propose(ctx context.Context, server string, releases []*semver.Version) (Proposal, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	byCVE := map[string][]osvRecord{}
	for _, artifact := range artifacts {
		records, err := query(ctx, server, mavenGroup+artifact)
		if err != nil {
			return Proposal{}, fmt.Errorf("ask %s about %s: %w", server, artifact, err)
		}

		for _, r := range records {
			if id, isCVE := lo.Find(append([]string{r.ID}, r.Aliases...), IsID); isCVE && r.Withdrawn == "" {
				byCVE[id] = append(byCVE[id], r)
			}
		}
	}
	if len(byCVE) == 0 {
		return Proposal{}, fmt.Errorf("%s returned no CVEs for Kafka; check that it is an OSV server", server)
	}

	proposal := Proposal{New: []Advisory{}, Wider: []Advisory{}}
	for _, id := range slices.Sorted(maps.Keys(byCVE)) {
		theirs, err := fromOSV(id, byCVE[id])
		if err != nil {
			return Proposal{}, err
		}

		affected := lo.Filter(releases, func(v *semver.Version, _ int) bool { return theirs.Affects(v) })
		switch ours, isListed := l.Find(id); {
		case !isListed && len(affected) > 0:
			proposal.New = append(proposal.New, theirs)
		case isListed && !lo.EveryBy(affected, ours.Affects):
			proposal.Wider = append(proposal.Wider, theirs)
		}
	}
	return proposal, nil
}

type osvPage struct {
	Records   []osvRecord `json:"vulns"`
	NextToken string      `json:"next_page_token"`
}

func query(ctx context.Context, server, name string) ([]osvRecord, error) {
	request := map[string]any{"package": map[string]string{"ecosystem": "Maven", "name": name}}

	var records []osvRecord
	for {
		page, err := queryPage(ctx, server, request)
		records = append(records, page.Records...)
		if err != nil || page.NextToken == "" {
			return records, err
		}
		request["page_token"] = page.NextToken
	}
}

func queryPage(ctx context.Context, server string, request map[string]any) (page osvPage, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return page, err
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, server+"/v1/query", bytes.NewReader(body))
	if err != nil {
		return page, err
	}
	req.Header.Set("Content-Type", "application/json")

	client := http.Client{Transport: stall.Transport{Base: http.DefaultTransport, Limit: silenceLimit}}
	resp, err := client.Do(req)
	if err != nil {
		return page, err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return page, errors.New(resp.Status)
	}
	err = json.NewDecoder(resp.Body).Decode(&page)
	return page, err
}

// fromOSV merges the records of one CVE. Their ranges can be combined because all Kafka artifacts share one version.
func fromOSV(id string, records []osvRecord) (a Advisory, err error) {
	var ranges, fixed []string
	for _, record := range records {
		for _, affected := range record.Affected {
			if !strings.HasPrefix(affected.Package.Name, mavenGroup) {
				continue
			}

			intervals, fixes := intervalsOf(affected.Ranges)
			if len(intervals) == 0 {
				intervals = lo.Map(affected.Versions, func(v string, _ int) string { return threeNumbers.FindString(v) })
			}
			ranges = lo.Union(ranges, intervals)
			fixed = lo.Union(fixed, fixes)
		}
	}

	a = Advisory{
		ID:      id,
		Summary: strings.Join(strings.Fields(textutil.Sanitize(records[0].Summary)), " "),
		Source:  "https://osv.dev/vulnerability/" + url.PathEscape(records[0].ID),
	}
	if a.Affected, err = semver.NewConstraint(strings.Join(ranges, " || ")); err != nil {
		return a, fmt.Errorf("invalid affected versions in %s: %w", a.Source, err)
	}

	for _, text := range fixed {
		if v, err := semver.NewVersion(text); err == nil && !a.Affects(v) {
			a.Fixed = append(a.Fixed, v)
		}
	}
	return a, nil
}

// threeNumbers matches up to three leading numbers of a version. Some Kafka versions before 1.0 have a fourth number,
// which is not valid in a semantic version.
var threeNumbers = regexp.MustCompile(`^\d+(\.\d+){0,2}`)

// intervalsOf turns OSV's events into semver ranges, and also returns the fixed versions.
func intervalsOf(ranges []osvRange) (intervals, fixed []string) {
	for _, r := range ranges {
		for _, event := range r.Events {
			last := len(intervals) - 1
			switch {
			case r.Type == "GIT":
			case event.Introduced != "":
				intervals = append(intervals, ">="+threeNumbers.FindString(event.Introduced))
			case event.Fixed != "" && last >= 0:
				intervals[last] += " <" + threeNumbers.FindString(event.Fixed)
				fixed = append(fixed, event.Fixed)
			case event.LastAffected != "" && last >= 0:
				intervals[last] += " <=" + threeNumbers.FindString(event.LastAffected)
			}
		}
	}
	return intervals, fixed
}

// AppendTo appends the new advisories to the text of advisories.yaml. It leaves the date unchanged, because OSV can lag
// behind Kafka's announcements.
func (p Proposal) AppendTo(text []byte) ([]byte, error) {
	if len(p.New) == 0 {
		return text, nil
	}

	entries, err := yaml.Marshal(p.New)
	if err != nil {
		return nil, err
	}

	text = slices.Concat(text, entries)
	_, err = Read(text)
	return text, err
}

// With returns a copy of the list with the proposal applied.
func (l *List) With(p Proposal) *List {
	kept := slices.DeleteFunc(slices.Clone(l.Advisories), func(a Advisory) bool {
		return slices.Contains(idsOf(p.Wider), a.ID)
	})
	return &List{Date: l.Date, Advisories: slices.Concat(p.New, p.Wider, kept), Supported: l.Supported}
}
