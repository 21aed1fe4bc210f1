package recipe

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/versions"
)

// checkUpstreamKey validates [Recipe.Upstream]. That key pins the downloads for an untested Kafka version, for which
// the tool has no built-in digests.
func (r *Recipe) checkUpstreamKey() {
	if r.Upstream == "" {
		return
	}
	if !digestPattern.MatchString(r.Upstream) {
		r.file.failf("upstream", "expected sha256:HEX, found %q; run 'release' without this key to get the value", r.Upstream)
	}
	// The recipe must specify whether the sources come from git or Maven, because the digest differs between the two.
	// Otherwise, a git outage would cause a fallback to Maven, and the different digest would look like tampering.
	if r.Source == "" {
		r.file.failf("upstream", "the digest depends on where the sources come from; add 'source: git' or 'source: maven'")
	}
}

// upstreamDigest computes the value of [Recipe.Upstream]. The commit ID is empty if the sources came from Maven.
func upstreamDigest(commit string, downloads []bundle.Resource) string {
	list := fmt.Appendln(nil, "commit", commit)
	for _, download := range downloads {
		list = fmt.Appendln(list, download.URI, download.Digest["sha256"])
	}
	return digestOf(list)
}

// checkDownloads calls [Recipe.checkUpstream] for the downloads of a build.
//
// For an untested Kafka version, the jars of the base image or tarball are verified against digests that this machine
// recorded when it first downloaded that version. A mirror could have served altered jars at that time. checkDownloads
// therefore adds those digests to the downloads, so that [Recipe.Upstream] pins them too.
func (p *Project) checkDownloads(ctx context.Context, commit string, downloads []bundle.Resource) error {
	kafka := p.Recipe.target.Release
	if kafka.Status != versions.Untested {
		return p.Recipe.checkUpstream(commit, downloads)
	}

	firstUse, err := p.Pipeline.Upstream.LockFor(ctx, kafka)
	if err != nil {
		return err
	}

	var pinned []bundle.Resource
	for c, digest := range firstUse.Digests {
		pinned = append(pinned, bundle.Resource{URI: c.String(), Digest: map[string]string{"sha256": digest.SHA256}})
	}
	slices.SortFunc(pinned, func(a, b bundle.Resource) int { return strings.Compare(a.URI, b.URI) })
	return p.Recipe.checkUpstream(commit, slices.Concat(downloads, pinned))
}

// checkUpstream compares the downloads with [Recipe.Upstream], which is required if the Kafka version is not in
// versions.lock. The digest cannot be kept in the recipe's lock file, because that file is untrusted.
func (r *Recipe) checkUpstream(commit string, downloads []bundle.Resource) error {
	found := upstreamDigest(commit, downloads)
	isPinnedByTool := r.Upstream == "" && r.target.Release.Status != versions.Untested
	if isPinnedByTool || r.Upstream == found {
		return nil
	}

	if r.Upstream != "" {
		return r.file.at("upstream", errkind.Integrity.Errorf(
			"the downloads of Kafka %s have the digest %s, but the recipe has %s. If you have changed kafka, scala, "+
				"source, patches or the tool, remove this key and run again. Otherwise, find out who changed the downloads",
			r.Kafka, found, r.Upstream))
	}

	origin := "Maven's sources"
	source := "maven"
	if commit != "" {
		origin = "commit " + commit
		source = "git"
	}
	return r.file.at("kafka", errkind.Refused.Errorf(
		"%s is untested, so this tool has no digests for it. If you trust %s and the jars that this machine has "+
			"downloaded, pin them with these lines in the recipe:\nsource: %s\nupstream: %s", r.Kafka, origin, source, found))
}
