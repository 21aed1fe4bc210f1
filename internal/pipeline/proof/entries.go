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

// compareEntries compares the entries of a module's patched jar with the entries of the jar that upstream published. It
// returns a summary of the differences, and a list of problems. The list is empty if the patched jar is exactly the
// published jar updated with the compiler's output.
//
// patched is the path of the patched jar. properties is the name of the entry that identifies the patch, which is the
// only file that may be added or replaced without coming from the compiler.
func compareEntries(m compile.Module, patched, properties string) (Entries, []string, error) {
	published, err := jar.Open(m.Jar.Path)
	if err != nil {
		return Entries{}, nil, err
	}
	defer published.Close()

	before, err := published.Digests()
	if err != nil {
		return Entries{}, nil, err
	}

	after, err := jar.Digests(patched)
	if err != nil {
		return Entries{}, nil, err
	}

	comparison := jar.Compare(before, after)
	// Record the published digest of each replaced or removed entry. The install command uses these digests to
	// recognize the published jar.
	publishedDigests := map[string]string{}
	for _, name := range slices.Concat(comparison.Replaced, comparison.Removed) {
		content, err := published.Read(name)
		if err != nil {
			return Entries{}, nil, err
		}
		publishedDigests[name] = jar.EntryDigest(name, content)
	}

	entries := Entries{Replaced: []Change{}, Added: []Change{}, Removed: []Change{}}
	digest := sha256.New()
	for _, name := range comparison.Identical {
		entries.Identical++
		fmt.Fprintf(digest, "%s  %s\n", after[name], name)
	}

	entries.Digest = hex.EncodeToString(digest.Sum(nil))
	var problems []string
	requireCompiled := func(name, what string) {
		_, isCompiled := m.Patched.Classes[name]
		if name != properties && !isCompiled {
			problems = append(problems, fmt.Sprintf("entry %s is %s, but is not a compiler output", name, what))
		}
	}

	for _, name := range comparison.Replaced {
		requireCompiled(name, "replaced")
		entries.Replaced = append(entries.Replaced, Change{Entry: name, ReleaseDigest: publishedDigests[name]})
	}

	for _, name := range comparison.Added {
		if strings.HasSuffix(name, "/") {
			continue
		}
		requireCompiled(name, "added")
		entries.Added = append(entries.Added, Change{Entry: name})
	}

	for _, name := range comparison.Removed {
		if !slices.Contains(m.Removed, name) {
			problems = append(problems, fmt.Sprintf("entry %s was removed unexpectedly", name))
		}
		entries.Removed = append(entries.Removed, Change{Entry: name, ReleaseDigest: publishedDigests[name]})
	}

	for name, class := range m.Patched.Classes {
		switch sum, exists := after[name]; {
		case !exists:
			problems = append(problems, fmt.Sprintf("entry %s was compiled, but is missing from the jar", name))
		case hash(class) != sum:
			problems = append(problems, fmt.Sprintf("entry %s differs from the compiler output", name))
		}
	}

	for _, name := range m.Removed {
		if _, exists := after[name]; exists {
			problems = append(problems, fmt.Sprintf("entry %s is stale: the patched files no longer produce it", name))
		}
	}

	slices.Sort(problems)
	return entries, problems, nil
}

func hash(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}
