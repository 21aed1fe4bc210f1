package bundle

import (
	"bytes"

	"observer-patch/internal/errkind"
)

// verifySubjects checks the jars and the diff against the digests in the provenance, so regenerating SHA256SUMS does
// not hide a change. A mismatch is an [errkind.Integrity] error.
func (s Statement) verifySubjects(files map[string][]byte) error {
	for _, r := range s.Subject {
		content, ok := files[r.Name]
		if !ok {
			return errkind.Integrity.Errorf("%s names %q, which is not a file of the bundle", ProvenanceFile, r.Name)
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
	if start := []byte("diff --git "); !bytes.HasPrefix(text, start) {
		if at := bytes.Index(text, append([]byte("\n"), start...)); at >= 0 {
			return text[at+1:]
		}
	}
	return text
}
