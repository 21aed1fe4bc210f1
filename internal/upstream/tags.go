package upstream

import (
	"context"
	"errors"
	"fmt"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/source"
)

// LockTags compares the git tag of every supported Kafka version with the commit in c.Lock, without cloning. It adds
// any missing commits to c.Lock, and returns the versions that it added. Moved and missing tags are joined in an
// [errkind.Integrity] error. It must not run concurrently with other methods of c.
func (c *Client) LockTags(ctx context.Context) (added []string, err error) {
	refs, err := source.ListRefs(ctx, c.Repository())
	if err != nil {
		return nil, err
	}

	var problems []error
	for _, r := range c.Matrix.Releases {
		locked, err := c.Pins(ctx, r)
		if err != nil {
			return nil, err
		}

		switch found := refs.Tags[r.Tag]; {
		case found == "":
			problems = append(problems, fmt.Errorf("  tag %s is missing", r.Tag))
		case locked.Commit == "":
			locked.Commit = found // locked points into c.Lock
			added = append(added, r.String())
		case locked.Commit != found:
			problems = append(problems, fmt.Errorf("  tag %s is commit %s, expected %s", r.Tag, found, locked.Commit))
		}
	}
	if len(problems) > 0 {
		return nil, errkind.Integrity.Errorf("%s differs from versions.lock; find out why before changing the lock:\n%w",
			source.Redacted(c.Repository()), errors.Join(problems...))
	}
	return added, nil
}
