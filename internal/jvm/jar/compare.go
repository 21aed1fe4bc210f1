package jar

import "slices"

// Comparison describes how the entries of two jars differ. Names are sorted.
type Comparison struct {
	Identical []string `json:"identical"` // in both jars, with the same content
	Replaced  []string `json:"replaced"`  // in both jars, with different content
	Added     []string `json:"added"`     // only in the second jar
	Removed   []string `json:"removed"`   // only in the first jar
}

// Compare compares two results of [Digests]. Entry order, timestamps and compression are therefore ignored.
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

// Digests opens the jar at path and returns [Jar.Digests].
func Digests(path string) (map[string]string, error) {
	j, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer j.Close()
	return j.Digests()
}
