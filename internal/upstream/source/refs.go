package source

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/storage/memory"

	"observer-patch/internal/stall"
)

// Refs maps short tag and branch names to 40-digit commit IDs.
type Refs struct {
	Tags     map[string]string
	Branches map[string]string
}

// ListRefs lists the tags and branches of a repository, like git ls-remote. Annotated tags are peeled. Error
// messages contain no credentials.
func ListRefs(ctx context.Context, url string) (Refs, error) {
	address := rewriteURL(ctx, url)
	list, err := listWithLibrary(ctx, address)
	if err != nil {
		list, err = listWithProgram(ctx, GitSpec{URL: url}, briefError(err, address))
	}
	if err != nil {
		return Refs{}, fmt.Errorf("list tags and branches of %s: %w", Redacted(url), err)
	}

	out := Refs{Tags: map[string]string{}, Branches: map[string]string{}}
	// After sorting, "TAG^{}" (the commit of an annotated tag) follows "TAG" (the tag object) and overwrites it below.
	slices.SortFunc(list, func(a, b *plumbing.Reference) int { return cmp.Compare(a.Name(), b.Name()) })
	for _, ref := range list {
		name := ref.Name().Short()
		switch {
		case ref.Name().IsTag():
			out.Tags[strings.TrimSuffix(name, "^{}")] = ref.Hash().String()
		case ref.Name().IsBranch():
			out.Branches[name] = ref.Hash().String()
		}
	}
	return out, nil
}

func listWithLibrary(ctx context.Context, url string) ([]*plumbing.Reference, error) {
	if isLocal(url) {
		return nil, errLocal
	}
	remote := git.NewRemote(memory.NewStorage(), &config.RemoteConfig{Name: "upstream", URLs: []string{url}})
	ctx, watchdog := stall.Watch(ctx, stallTimeout)
	defer watchdog.Stop()
	refs, err := interruptible(ctx, func() ([]*plumbing.Reference, error) {
		return remote.ListContext(ctx, &git.ListOptions{PeelingOption: git.AppendPeeled})
	})
	return refs, watchdog.Explain(err)
}
