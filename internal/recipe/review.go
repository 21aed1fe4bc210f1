package recipe

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"

	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/advisory"
	"observer-patch/internal/upstream/versions"
)

// FindingKind is a class of findings.
type FindingKind string

// The kinds of findings.
const (
	StaleLock         FindingKind = "stale-lock"
	NewerRelease      FindingKind = "newer-release"
	NewerBase         FindingKind = "newer-base"
	OpenAdvisory      FindingKind = "open-advisory"
	ExpiredAcceptance FindingKind = "expired-acceptance"
	ObsoleteBackport  FindingKind = "obsolete-backport"
	ObsoleteLibrary   FindingKind = "obsolete-library"
	Conflict          FindingKind = "conflict" // the patches do not apply
	LostHunks         FindingKind = "lost-hunks"
	Unchecked         FindingKind = "unchecked"
)

// Finding is a result of [Project.Review], such as an open CVE or a newer base image.
type Finding struct {
	Kind FindingKind `json:"kind"`
	// Key and Line are a position in the recipe.
	Key  string `json:"key"`
	Line int    `json:"line"`
	// Release is the Kafka version that the finding applies to. It is the recipe's version or a newer version.
	Release string `json:"release"`
	// CVE is set for an open advisory and for an expired acceptance.
	CVE string `json:"cve,omitempty"`
	// Fixes counts the open CVEs, accepted or not, that a newer Kafka version fixes.
	Fixes int `json:"fixes,omitempty"`
	// NeedsAction is false for an informational finding, such as what would change with a newer Kafka version.
	NeedsAction bool   `json:"needsAction"`
	Message     string `json:"message"`
}

// review is the state of one call of [Project.Review].
type review struct {
	*Project
	current    *semver.Version
	assessment advisory.Assessment
	findings   []Finding
}

// Review checks whether the recipe is out of date. It looks for open CVEs, newer Kafka versions and a newer base image.
// It applies the patches to the sources of the recipe's Kafka version and of newer versions, but compiles and writes
// nothing. A check that cannot be run becomes an [Unchecked] finding.
//
// osvURL, if not empty, is an OSV server to query for CVEs that are not in the built-in list.
func (p *Project) Review(ctx context.Context, osvURL string) ([]Finding, error) {
	lock, err := ReadLock(p.Recipe.LockFile())
	if err != nil {
		return nil, err
	}

	r := &review{Project: p, current: p.Recipe.target.Release.Version, findings: []Finding{}}
	r.checkLock(ctx, lock)
	r.assessment = r.currentAdvisories(ctx, osvURL).Assess(r.current, p.Recipe.fixes())
	r.findings = append(r.findings, p.Recipe.unaccepted(r.assessment)...)
	r.tryPatches(ctx, p.Recipe.target)

	for _, version := range r.newerVersions(ctx) {
		r.tryVersion(ctx, version)
	}
	return r.findings, ctx.Err()
}

func sameMinor(a, b *semver.Version) bool { return a.Major() == b.Major() && a.Minor() == b.Minor() }

// addf adds a finding about the given Kafka version. The finding needs action if the recipe uses that version.
func (r *review) addf(kind FindingKind, key string, version *semver.Version, format string, args ...any) {
	r.findings = append(r.findings, Finding{
		Kind:        kind,
		Key:         key,
		Line:        r.Recipe.file.line(key),
		Release:     version.String(),
		NeedsAction: version.Equal(r.current),
		Message:     fmt.Sprintf(format, args...),
	})
}

// checkLock runs the checks that depend on the lock file.
func (r *review) checkLock(ctx context.Context, lock Lock) {
	const skipped = "the base image and its libraries were not checked"
	if lock.file == nil {
		r.addf(StaleLock, "kafka", r.current, "%s: there is no lock yet; run 'observer-patch release'", skipped)
		return
	}
	if err := lock.checkFresh(r.Recipe, r.inputs()); err != nil {
		r.addf(StaleLock, "kafka", r.current, "%s:\n%v", skipped, err)
		return
	}

	for _, rule := range r.Recipe.Replace {
		key := ruleKey(rule)
		needs := func(p Product) bool { return p.Digest != "" && !slices.Contains(p.Obsolete, key) }
		if !needs(lock.Image) && !needs(lock.Tarball) {
			r.addf(ObsoleteLibrary, key, r.current, "%s: the locked base has this version or a newer one", key)
		}
	}

	if r.Recipe.hasRemoteBase() {
		r.checkBase(ctx, lock.Image.Base)
	}
}

// checkBase adds a finding if the base image's tag no longer points to the digest in the recipe or the lock.
func (r *review) checkBase(ctx context.Context, locked string) {
	want := r.Recipe.Image
	name, pinned, isPinned := strings.Cut(want.Base, "@")
	hasTag := strings.Contains(path.Base(name), ":")
	if isPinned && !hasTag {
		return
	}

	next := "run 'observer-patch release' with --update"
	if isPinned {
		next = "review that image, put its digest into the recipe, and " + next
	}

	digest, err := want.Registry().Resolve(ctx, name)
	if err != nil {
		r.addf(Unchecked, "image.base", r.current, "could not look for a newer base image: %v", err)
	} else if digest != cmp.Or(pinned, locked) {
		r.addf(NewerBase, "image.base", r.current, "%s is now %s; %s", name, digest, next)
	}
}

// currentAdvisories returns the built-in advisory list, extended with newer advisories from the OSV server.
func (r *review) currentAdvisories(ctx context.Context, osvURL string) *advisory.List {
	if osvURL == "" {
		return r.Advisories
	}

	proposal, err := r.Advisories.Propose(ctx, osvURL, []*semver.Version{r.current})
	if err != nil {
		r.addf(Unchecked, "kafka", r.current, "could not look for CVEs after %s: %v", r.Advisories.Date, err)
		return r.Advisories
	}
	return r.Advisories.With(proposal)
}

// newerVersions returns the latest Kafka version of each minor series, oldest first. It includes only versions that are
// newer than the recipe's.
func (r *review) newerVersions(ctx context.Context) []*semver.Version {
	names, err := r.publishedVersions(ctx)
	if err != nil {
		r.addf(Unchecked, "kafka", r.current, "could not look for new Kafka versions: %v", err)
		r.findings[len(r.findings)-1].NeedsAction = !r.Pipeline.Upstream.Offline // expected when offline
	}

	var versions []*semver.Version
	for _, name := range names {
		// A suffix marks a release candidate, or a vendor's build.
		if version, err := semver.StrictNewVersion(name); err == nil && version.Prerelease() == "" {
			versions = append(versions, version)
		}
	}
	for _, known := range r.Pipeline.Upstream.Matrix.Releases {
		versions = append(versions, known.Version)
	}
	for _, open := range r.assessment.Open {
		versions = append(versions, open.Fixed...)
	}

	versions = slices.DeleteFunc(versions, r.current.GreaterThanEqual)
	slices.SortFunc(versions, func(a, b *semver.Version) int { return b.Compare(a) })
	versions = slices.CompactFunc(versions, sameMinor)
	slices.Reverse(versions)
	return versions
}

func (r *review) publishedVersions(ctx context.Context) ([]string, error) {
	resolver, err := r.Pipeline.Upstream.Maven()
	if err != nil {
		return nil, err
	}
	known := r.Pipeline.Upstream.Matrix.Releases
	return resolver.Published(ctx, known[len(known)-1].String())
}

// tryVersion reports a newer Kafka version, and what would have to change in the recipe to use it.
func (r *review) tryVersion(ctx context.Context, version *semver.Version) {
	target, err := r.Pipeline.Upstream.Matrix.Target(version.String(), r.Recipe.variant())
	if err != nil {
		r.addVersion(version, err.Error())
		return
	}

	r.addVersion(version, target.Release.Status)
	r.tryPatches(ctx, target)
	r.tryLibraries(target.Release)
}

// addVersion reports a newer Kafka version. The finding needs action if the version is a bug-fix version that the
// built-in advisory list does not cover. Such a version may fix a CVE that the OSV vulnerability database does not list
// yet, because OSV lags behind upstream's announcements.
func (r *review) addVersion(version *semver.Version, status string) {
	finding := Finding{
		Kind:    NewerRelease,
		Key:     "kafka",
		Line:    r.Recipe.file.line("kafka"),
		Release: version.String(),
		Fixes:   r.assessment.FixedBy(version),
		Message: fmt.Sprintf("Kafka %s is available (%s)", version, status),
	}
	if open := len(r.assessment.Open); open > 0 {
		finding.Message += fmt.Sprintf(", and fixes %d of %s", finding.Fixes, textutil.Count(open, "open CVE"))
	}
	if upgrades := r.assessment.Upgrades; len(upgrades) > 0 && finding.Fixes >= upgrades[len(upgrades)-1].Fixes {
		finding.Message += "; no version fixes more"
	}

	if sameMinor(version, r.current) {
		finding.Message += ". A bug-fix version may fix CVEs that are not in this tool's list"
		finding.NeedsAction = !r.Advisories.Covers(version) && !r.Recipe.accepts(version.String())
	}
	if finding.NeedsAction {
		finding.Message += fmt.Sprintf(". Read https://kafka.apache.org/cve-list, and then upgrade, or list it under "+
			"accept as {release: %s, reason: TEXT, until: YYYY-MM-DD}", version)
	}
	r.findings = append(r.findings, finding)
}

// tryPatches reports the backports that the target's Kafka version does not need. It then checks that the remaining
// backports and the observer patch apply.
func (r *review) tryPatches(ctx context.Context, target versions.Target) {
	version := target.Release.Version
	if lost := r.Pipeline.Catalog.Lost(target); len(lost) > 0 {
		r.addf(LostHunks, "kafka", version, "Kafka %s: %s", version, lost)
	}

	sources, err := r.Pipeline.Sources(ctx, target.Release)
	if err != nil {
		reason, _, _ := strings.Cut(err.Error(), "\n")
		r.addf(Unchecked, "kafka", version, "the patches were not tried on Kafka %s: %s", version, reason)
		return
	}

	needed := *r.Pipeline
	needed.ExtraPatches = nil
	for i, backport := range r.Pipeline.ExtraPatches {
		fixes := r.Recipe.Patches[i].Fixes
		switch {
		case backport.IsIn(sources.FS):
			r.addf(ObsoleteBackport, patchKey(i), version, "Kafka %s already contains %s", version, backport.Name)
		case len(fixes) > 0 && !r.mayAffect(fixes, version):
			r.addf(ObsoleteBackport, patchKey(i), version, "Kafka %s does not need %s: it is not affected by %s",
				version, backport.Name, textutil.JoinAnd(fixes))
		default:
			needed.ExtraPatches = append(needed.ExtraPatches, backport)
		}
	}

	build := needed.Start(target)
	defer build.Close()
	build.Source = sources
	if err := build.Run(ctx, pipeline.Apply); err != nil {
		r.addf(Conflict, "patches", version, "the patches do not apply to Kafka %s: %v", version, err)
	}
}

// mayAffect reports whether any of the advisories affects a Kafka version. An unknown advisory is assumed to affect it.
func (r *review) mayAffect(ids []string, version *semver.Version) bool {
	return slices.ContainsFunc(ids, func(id string) bool {
		listed, known := r.Advisories.Find(id)
		return !known || listed.Affects(version)
	})
}

// tryLibraries reports the library upgrades that a newer Kafka version already includes, according to versions.lock.
func (r *review) tryLibraries(newer versions.Release) {
	locked := r.Pipeline.Upstream.Lock.Releases[newer.String()]
	if locked == nil {
		return
	}
	shipped := slices.Concat(locked.Uses["classpath/2.13"], locked.Uses[versions.ExtraClasspath])

	for _, rule := range r.Recipe.Replace {
		library, _ := parseLibrary(rule) // Read has checked the rule
		if want := library.Coordinates; libs.Fulfills(shipped, want) && !r.isPin(want, shipped) {
			r.addf(ObsoleteLibrary, ruleKey(rule), newer.Version, "Kafka %s already has %s %s or newer",
				newer, cmp.Or(want.Artifact, want.Group), want.Version)
		}
	}
}

// isPin reports whether a rule keeps an artifact back from the upgrade of its group, which is still needed.
func (r *review) isPin(pinned bundle.Coordinates, shipped []bundle.Coordinates) bool {
	return slices.ContainsFunc(r.Recipe.Replace, func(rule string) bool {
		library, _ := parseLibrary(rule)
		group := library.Coordinates
		return group.Artifact == "" && strings.HasPrefix(pinned.Group+".", group.Group+".") && !libs.Fulfills(shipped, group)
	})
}
