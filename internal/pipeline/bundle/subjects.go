package bundle

import (
	"regexp"

	"observer-patch/internal/errkind"
)

// verifySubjects checks the jars and the diff against the digests in the provenance, so regenerating SHA256SUMS does
// not hide a change. A mismatch is an [errkind.Integrity] error.
func (s Statement) verifySubjects(files map[string][]byte) error {
	for _, r := range s.Subject {
		content, ok := files[r.Name]
		if !ok {
			return errkind.Integrity.Errorf("%s lists %q, which is not a file of the bundle", ProvenanceFile, r.Name)
		}
		want := r.Digest["sha256"]
		sum := digest(content)
		if sum != want {
			return errkind.Integrity.Errorf("%s: expected SHA-256 %s as in %s, found %s", r.Name, want, ProvenanceFile, sum)
		}
	}

	text, ok := files[DiffFile]
	if !ok {
		return errkind.Integrity.Errorf("%s is missing", DiffFile)
	}

	d := s.Predicate.BuildDefinition
	// The digest of a custom patch (--only-patch) covers the entire file. The digest of the observer patch excludes the
	// header, which contains the tool's version.
	want := d.External.Patch
	found := digest(text)
	if want == "" {
		want = d.Internal.HooksSHA256
		found = digest(withoutHeader(text))
	}
	if want != found {
		return errkind.Integrity.Errorf("%s does not match %s: expected SHA-256 %s, found %s",
			DiffFile, ProvenanceFile, want, found)
	}
	return nil
}

// withoutHeader strips everything before the first "diff --git" line.
func withoutHeader(text []byte) []byte {
	if at := firstFileDiff.FindIndex(text); at != nil {
		return text[at[0]:]
	}
	return text
}

var firstFileDiff = regexp.MustCompile(`(?m)^diff --git `)
