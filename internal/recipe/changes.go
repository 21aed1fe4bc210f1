package recipe

import (
	"errors"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
)

// Change is one value in which the new lock differs from the old one.
type Change struct {
	// Key is a path in the lock, such as image.base.
	Key string `json:"key"`
	// From is empty for a new key, and To for a removed one.
	From string `json:"from"`
	To   string `json:"to"`
}

// compare returns the changes from l to next, sorted by key. A first lock has none.
//
// It is an [errkind.Integrity] error if something immutable has changed or, without update, if anything has.
func (l Lock) compare(next Lock, update bool) ([]Change, error) {
	if l.file == nil {
		return nil, nil
	}
	changes, err := l.changesTo(next)
	if err != nil {
		return nil, err
	}

	var forbidden, unasked []error
	for _, change := range changes {
		problem := l.file.at(change.Key, describeChange(change.From, change.To))
		if !change.mayMove(changes) {
			forbidden = append(forbidden, problem)
		}
		if !update && change.Key != "signed" {
			unasked = append(unasked, problem)
		}
	}

	if len(forbidden) > 0 {
		return nil, errkind.Integrity.Errorf("%w\nNothing was published. The same release, artifact or inputs always have "+
			"the same digest, so find out who changed them or the lock. If the lock is wrong, delete that line and "+
			"pass --update", errors.Join(forbidden...))
	}
	if len(unasked) > 0 {
		return nil, errkind.Integrity.Errorf("%w\nNothing was published; %s", errors.Join(unasked...), updateHint)
	}
	return changes, nil
}

// changesTo compares the locks as documents, so that no field can be forgotten.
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

// mayMove reports whether --update may make this change, given all changes of the same run.
func (c Change) mayMove(all []Change) bool {
	if c.From == "" || c.To == "" {
		return true
	}

	followsChangeOf := func(prefixes ...string) bool {
		return slices.ContainsFunc(all, func(other Change) bool {
			hasPrefix := func(prefix string) bool { return strings.HasPrefix(other.Key, prefix) }
			return other != c && slices.ContainsFunc(prefixes, hasPrefix)
		})
	}

	product, field, _ := strings.Cut(c.Key, ".")
	switch c.Key {
	case "jars.commit":
		return followsChangeOf("inputs.kafka")
	case "inputs.image.sha512", "inputs.tarball.sha512":
		return followsChangeOf("inputs.kafka", "inputs.scala")
	case "image.digest", "tarball.digest":
		// That does not hold for jars.digest, because the provenance of the jars describes the machine.
		return followsChangeOf("inputs.", "jars.digest", product+".")
	default:
		return !strings.HasPrefix(field, "artifacts.")
	}
}
