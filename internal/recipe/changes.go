package recipe

import (
	"errors"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
)

// Change is a value that differs between the existing [Lock] (observer-patch.lock) and the lock of the current run.
type Change struct {
	// Key is a path in the lock, such as image.base.
	Key string `json:"key"`
	// From is the old value, and is empty for a new key. To is the new value, and is empty for a removed key.
	From string `json:"from"`
	To   string `json:"to"`
}

// IsArtifact reports whether the change is to the digest of a download from Maven.
func (c Change) IsArtifact() bool {
	_, field, _ := strings.Cut(c.Key, ".")
	return strings.HasPrefix(field, "artifacts.")
}

// compare returns the changes from l to the given lock, sorted by key. It returns nil if there is no lock file yet.
//
// A change to a value that should be immutable, such as the digest of a Maven artifact, is always an
// [errkind.Integrity] error. Other values may change only with the --update flag, which is the last argument. The key
// "signed" is an exception, and may change without that flag.
func (l Lock) compare(next Lock, update bool) ([]Change, error) {
	if l.file == nil {
		return nil, nil
	}
	changes, err := l.changesTo(next)
	if err != nil {
		return nil, err
	}

	var forbidden, needUpdate []error
	for _, change := range changes {
		problem := l.file.at(change.Key, describeChange(change.From, change.To))
		if !change.isAllowed(changes) {
			forbidden = append(forbidden, problem)
		}
		if !update && change.Key != "signed" {
			needUpdate = append(needUpdate, problem)
		}
	}

	if len(forbidden) > 0 {
		return nil, errkind.Integrity.Errorf("%w\nNothing was published. This digest should not change while the inputs "+
			"are the same, so find out who changed the artifact or the lock. If the lock is wrong, delete that line "+
			"and pass --update", errors.Join(forbidden...))
	}
	if len(needUpdate) > 0 {
		return nil, errkind.Integrity.Errorf("%w\nNothing was published; %s", errors.Join(needUpdate...), updateHint)
	}
	return changes, nil
}

// changesTo compares the locks in their YAML form, so that new fields are included automatically.
func (l Lock) changesTo(next Lock) ([]Change, error) {
	text, err := next.format()
	if err != nil {
		return nil, err
	}
	after, err := decode(l.file.name, text, &Lock{})
	if err != nil {
		return nil, err
	}

	var changes []Change
	for _, key := range changedKeys(l.file.values, after.values) {
		changes = append(changes, Change{Key: key, From: l.file.values[key], To: after.values[key]})
	}
	return changes, nil
}

// isAllowed reports whether --update may make this change, given all changes of the same run.
func (c Change) isAllowed(all []Change) bool {
	if c.From == "" || c.To == "" {
		return true
	}

	// followsChangeOf reports whether this run also changes another key that starts with one of the prefixes.
	followsChangeOf := func(prefixes ...string) bool {
		return slices.ContainsFunc(all, func(other Change) bool {
			hasPrefix := func(prefix string) bool { return strings.HasPrefix(other.Key, prefix) }
			return other != c && slices.ContainsFunc(prefixes, hasPrefix)
		})
	}

	product, _, _ := strings.Cut(c.Key, ".")
	switch c.Key {
	case "jars.commit":
		return followsChangeOf("inputs.kafka")
	case "inputs.image.sha512", "inputs.tarball.sha512":
		return followsChangeOf("inputs.kafka", "inputs.scala")
	case "image.digest", "tarball.digest":
		// These digests are reproducible, so they may change only if an input changed too. This rule does not apply to
		// jars.digest, which includes a description of the build machine and can therefore change while the inputs stay the
		// same.
		return followsChangeOf("inputs.", "jars.digest", product+".")
	default:
		return !c.IsArtifact()
	}
}
