package jar

import "slices"

// Comparison describes how the entries of two jars differ. Names are sorted.
type Comparison struct {
	Identical []string `json:"identical"` // the same content in both
	Replaced  []string `json:"replaced"`  // in both, with other content
	Added     []string `json:"added"`     // in the second only
	Removed   []string `json:"removed"`   // in the first only
}

// Compare compares two jars by what Digests returned for them. Order, times and packing do not count.
func Compare(a, b map[string]string) Comparison {
	var c Comparison
	for name, sum := range a {
		switch other, ok := b[name]; {
		case !ok:
			c.Removed = append(c.Removed, name)
		case other == sum:
			c.Identical = append(c.Identical, name)
		default:
			c.Replaced = append(c.Replaced, name)
		}
	}
	for name := range b {
		if _, ok := a[name]; !ok {
			c.Added = append(c.Added, name)
		}
	}
	for _, names := range [][]string{c.Identical, c.Replaced, c.Added, c.Removed} {
		slices.Sort(names)
	}
	return c
}

// Digests opens a jar and returns the SHA-256 of the unpacked content of every entry, by name.
func Digests(path string) (map[string]string, error) {
	j, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer j.Close()
	return j.Digests()
}
