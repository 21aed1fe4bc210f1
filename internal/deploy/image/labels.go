package image

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
)

// VersionLabel is the label that contains the Kafka version. Users can override its value.
const VersionLabel = "org.opencontainers.image.version"

// reservedLabels are the prefixes of the labels that record how an image was built.
var reservedLabels = []string{"observer-patch.", "org.opencontainers.image.base."}

// CheckLabel returns an [errkind.Invalid] error unless a user may set this label.
func CheckLabel(key, value string) error {
	if key == "" || strings.ContainsFunc(key, func(r rune) bool { return r == '=' || unicode.IsSpace(r) }) {
		return errkind.Invalid.Errorf("label %q: expected a key without spaces, such as org.opencontainers.image.source", key)
	}
	if !utf8.ValidString(key + value) {
		return errkind.Invalid.Errorf("label %q: expected text in UTF-8", key)
	}
	for _, prefix := range reservedLabels {
		if strings.HasPrefix(key, prefix) {
			return errkind.Invalid.Errorf("label %s: the keys %s* record how the image was built; choose another", key, prefix)
		}
	}
	return nil
}

// inheritedLabels returns labels without those that describe the base image itself.
func inheritedLabels(labels map[string]string) map[string]string {
	return lo.PickBy(labels, func(key, _ string) bool {
		switch key {
		case "maintainer", "description", "name", "summary", "vendor":
			return false
		}
		return !strings.HasPrefix(key, "org.opencontainers.image.") && !strings.HasPrefix(key, "org.label-schema.")
	})
}

// bundleLabels returns the labels for a bundle (OCI image spec, "Annotations"). There is no label for the licenses,
// because it would have to cover the JRE and the operating system too.
func bundleLabels(s bundle.Statement) map[string]string {
	d := s.Predicate.BuildDefinition
	what := d.External.Profile + " profile, "
	if d.External.Patch != "" {
		what = "another patch, SHA-256 " + d.External.Patch + ", "
	}

	description := fmt.Sprintf("Upstream Kafka %s with jars changed by observer-patch (%smode %s). "+
		"Not a release of, nor endorsed by, the project whose code it changes.",
		d.External.Release, what, d.External.Mode)
	labels := map[string]string{
		"org.opencontainers.image.title":       Title,
		"org.opencontainers.image.description": description,
		VersionLabel:                           d.External.Release,
		"observer-patch.generation":            fmt.Sprint(d.Internal.Generation),
		"observer-patch.hooks.sha256":          d.Internal.HooksSHA256,
		"observer-patch.profile":               d.External.Profile,
		"observer-patch.mode":                  d.External.Mode,
		"observer-patch.proof":                 d.External.Proof,
		"observer-patch.tool":                  s.Tool(),
	}

	labels[jdkLabel], _, _ = strings.Cut(d.Internal.JDK.Version, ".")

	var extra []string
	for _, p := range d.External.With {
		extra = append(extra, p.Name+"@sha256:"+p.Digest["sha256"])
	}

	if len(extra) > 0 {
		labels["observer-patch.extra-patches"] = strings.Join(extra, ",")
	}
	return labels
}
