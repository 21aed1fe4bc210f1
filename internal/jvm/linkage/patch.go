package linkage

import (
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/jvm/jar"
)

// Patch describes changes to individual classes on a class path. Jars are identified by their paths.
type Patch struct {
	// Jars lists the jars whose references are checked. Libraries cannot refer to the changed classes, so they are used
	// only to resolve references.
	Jars      []string
	Libraries []string
	// Changes maps the path of each patched jar in Jars to its changes.
	Changes map[string]jar.Changes
}

// CheckPatch is like [Check], but for changes inside jars. Only some classes of a patched jar are recompiled, so
// references within the jar can break too. CheckPatch therefore treats the kept, removed and added classes of each jar
// as three separate jars.
func CheckPatch(ctx context.Context, patch Patch) (*Report, error) {
	all, err := Open(slices.Concat(patch.Jars, patch.Libraries))
	if err != nil {
		return nil, err
	}
	defer all.Close()

	var kept, removed, added []*archive
	for i, file := range patch.Jars {
		whole := all.archives[i]
		changes := patch.Changes[file]
		replaced, untouched := lo.FilterReject(whole.classes, func(class string, _ int) bool {
			entry := class + ".class"
			return changes.Put[entry] != nil || slices.Contains(changes.Remove, entry)
		})

		kept = append(kept, &archive{Reader: whole.Reader, name: whole.name, classes: untouched, versioned: whole.versioned})
		removed = append(removed, &archive{Reader: whole.Reader, name: whole.name, classes: replaced})
		added = append(added, newArchive(entries(changes.Put), whole.name))
	}
	return check(ctx, kept, removed, added, all.archives[len(patch.Jars):])
}

// entries is a jar in memory.
type entries map[string][]byte

// Names implements [jar.Reader].
func (e entries) Names() []string { return lo.Keys(e) }

// Read implements [jar.Reader].
func (e entries) Read(name string) ([]byte, error) { return e[name], nil }
