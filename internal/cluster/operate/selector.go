package operate

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// ErrNoTopics indicates that the principal sees no partitions.
var ErrNoTopics = errors.New("there are no topics, or you need DESCRIBE on them")

// Selector selects partitions by topic ("orders") or by name ("orders-0"). An empty selector selects all.
type Selector []string

// Matches reports whether the named partition of the topic is selected.
func (sel Selector) Matches(topic, partition string) bool {
	return len(sel) == 0 || slices.Contains(sel, topic) || slices.Contains(sel, partition)
}

// Validate returns an [errkind.Invalid] error if an element matches nothing in s, else [ErrNoTopics] if s is empty.
func (sel Selector) Validate(s *kafka.Snapshot) error {
	known := map[string]bool{}
	for t, p := range s.Partitions() {
		known[t.Name], known[Name(t, p)] = true, true
	}
	for _, name := range sel {
		if !known[name] {
			hint := cmp.Or(textutil.DidYouMean(name, "", slices.Sorted(maps.Keys(known))), ", or you need DESCRIBE on it")
			return errkind.Invalid.Errorf("there is no topic or partition %q%s", name, hint)
		}
	}
	if len(known) == 0 {
		return ErrNoTopics
	}
	return nil
}
