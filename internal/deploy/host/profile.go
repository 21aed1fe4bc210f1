package host

import (
	"golang.org/x/sys/unix"

	"observer-patch/internal/pipeline/bundle"
)

// The default profile is the minimal one, so it is easy to replace the full profile by accident. A rollback can lie
// between two installations, and must leave exactly the stock files. The profile that is removed is therefore recorded
// in an extended attribute of the libs directory. On a file system without those, the change goes unnoticed here.
const formerProfileAttribute = "user.observer-patch.former-profile"

// The profiles, as a jar declares them.
const minimalProfile, fullProfile = "minimal", "full"

const (
	smallerProfile = "the minimal profile replaces the full one; it reads only observer.broker.ids and " +
		"observer.promotion, and has no saved records, lease or site failover"
	keepFullProfile = "to keep those, install jars from 'observer-patch apply --profile full'"
)

// installedProfile returns the profile of the jars that were last scanned, or "".
func (h *Home) installedProfile() string {
	for _, f := range h.files {
		if f.patch != nil {
			return f.patch.Profile
		}
	}
	return ""
}

func (h *Home) rememberProfile() {
	if profile := h.installedProfile(); profile != "" {
		_ = unix.Setxattr(h.Libs, formerProfileAttribute, []byte(profile), 0) // a warning is not worth a failed rollback
	}
}

// formerProfile returns the profile that the last rollback has removed, or "".
func (h *Home) formerProfile() string {
	value := make([]byte, 32)
	n, _ := unix.Getxattr(h.Libs, formerProfileAttribute, value)
	return string(value[:max(n, 0)])
}

func (op *operation) warnOfSmallerProfile(b *bundle.Bundle, old string) {
	if old == fullProfile && b.Statement.Predicate.BuildDefinition.External.Profile == minimalProfile {
		op.Log.Warn(smallerProfile + "; " + keepFullProfile)
	}
}

func (r *Report) checkProfile(h *Home) {
	if h.formerProfile() == fullProfile && h.installedProfile() == minimalProfile {
		r.addFinding(Warning, "profile-reduced", keepFullProfile, smallerProfile)
	}
}
