package proof

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/compile"
)

// compareEntries compares the patched jar with the upstream jar, and returns a message for each difference that the
// compiler output does not explain.
func compareEntries(m compile.Module, patched, properties string) (Entries, []string, error) {
	before, err := jar.Digests(m.Jar.Path)
	if err != nil {
		return Entries{}, nil, err
	}
	sums, err := jar.Digests(patched)
	if err != nil {
		return Entries{}, nil, err
	}
	c := jar.Compare(before, sums)
	e := Entries{Replaced: []Change{}, Added: []Change{}, Removed: []Change{}}
	h := sha256.New()
	for _, name := range c.Identical {
		e.Identical++
		fmt.Fprintf(h, "%s  %s\n", sums[name], name)
	}
	e.Digest = hex.EncodeToString(h.Sum(nil))
	var problems []string
	expect := func(name, what string) {
		_, ours := m.Patched.Classes[name]
		if name != properties && !ours {
			problems = append(problems, fmt.Sprintf("entry %s is %s, but is not a compiler output", name, what))
		}
	}
	for _, name := range c.Replaced {
		expect(name, "replaced")
		e.Replaced = append(e.Replaced, Change{Entry: name, ReleaseSHA256: before[name]})
	}
	for _, name := range c.Added {
		if strings.HasSuffix(name, "/") {
			continue
		}
		expect(name, "added")
		e.Added = append(e.Added, Change{Entry: name})
	}
	for _, name := range c.Removed {
		if !slices.Contains(m.Removed, name) {
			problems = append(problems, fmt.Sprintf("entry %s was removed unexpectedly", name))
		}
		e.Removed = append(e.Removed, Change{Entry: name, ReleaseSHA256: before[name]})
	}
	for name, class := range m.Patched.Classes {
		switch sum, exists := sums[name]; {
		case !exists:
			problems = append(problems, fmt.Sprintf("entry %s was compiled, but is missing from the jar", name))
		case hash(class) != sum:
			problems = append(problems, fmt.Sprintf("entry %s differs from the compiler output", name))
		}
	}
	for _, name := range m.Removed {
		if _, exists := sums[name]; exists {
			problems = append(problems, fmt.Sprintf("entry %s is stale: the patched files no longer produce it", name))
		}
	}
	slices.Sort(problems)
	return e, problems, nil
}

func hash(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}
