package recipe

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/release"
)

// checkUpstreamKey checks the form of [Recipe.Upstream].
func (r *Recipe) checkUpstreamKey() {
	if r.Upstream == "" {
		return
	}
	if !digestPattern.MatchString(r.Upstream) {
		r.file.failf("upstream", "expected sha256:HEX, found %q; without this key, release prints the value", r.Upstream)
	}
	// Otherwise, an outage of git would change the origin of the sources, and look like tampering.
	if r.Source == "" {
		r.file.failf("upstream", "the digest depends on where the sources come from; add the key source")
	}
}

// upstreamDigest returns the value of [Recipe.Upstream]. commit is empty if the sources are among the downloads.
func upstreamDigest(commit string, downloads []bundle.Resource) string {
	list := fmt.Appendln(nil, "commit", commit)
	for _, download := range downloads {
		list = fmt.Appendln(list, download.URI, download.Digest["sha256"])
	}
	return digestOf(list)
}

// checkDownloads is [Recipe.checkUpstream] for the downloads of a build, and for all else that the first use of an
// untested release has pinned. A base is compared with those digests, so a mirror must not be able to choose them.
func (p *Project) checkDownloads(ctx context.Context, commit string, downloads []bundle.Resource) error {
	kafka := p.Recipe.target.Release
	if kafka.Status != release.Untested {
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

// checkUpstream requires that the recipe pins the downloads of a release that versions.lock does not have. The recipe's
// lock cannot do that, because it is not trusted.
func (r *Recipe) checkUpstream(commit string, downloads []bundle.Resource) error {
	found := upstreamDigest(commit, downloads)
	isPinnedByTool := r.Upstream == "" && r.target.Release.Status != release.Untested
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
