package image

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/containerd/platforms"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/samber/lo"

	"observer-patch/internal/textutil"
)

// Content is what the users of a tag rely on.
type Content struct {
	// Version is the value of [VersionLabel].
	Version string
	// Platforms is empty if they are not known.
	Platforms []platforms.Platform
}

// CheckOverwrite returns an [errkind.Refused] error if a push to ref would replace another version, or drop a platform.
// A tag without digits, such as latest, may move to another version.
func (r Registry) CheckOverwrite(ctx context.Context, ref string, next Content) error {
	parsed, err := r.parse(ref)
	if err != nil {
		return err
	}

	found, err := remote.Get(parsed, r.options(ctx, parsed)...)
	// Some registries do not reveal that a repository is missing. If the login is wrong, the push says so.
	isMissing := func(status int) bool { return hasStatus(err, status) }
	if slices.ContainsFunc([]int{http.StatusNotFound, http.StatusUnauthorized, http.StatusForbidden}, isMissing) {
		return nil
	}
	var present Content
	if err == nil {
		present, err = contentOf(found)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", ref, withAdvice(err))
	}

	const remedy = "or pass --overwrite"
	if present.Version != "" && present.Version != next.Version && strings.ContainsAny(parsed.Identifier(), "0123456789") {
		return refusef("%s has version %s, which this push would replace with %s; choose another tag, %s",
			ref, textutil.Sanitize(present.Version), next.Version, remedy)
	}
	dropped := lo.Without(present.architectures(), next.architectures()...)
	if len(next.Platforms) > 0 && len(dropped) > 0 {
		return refusef("%s has an image for %s, which this push would drop; add that platform, choose another tag, %s",
			ref, textutil.Sanitize(textutil.JoinAnd(dropped)), remedy)
	}
	return nil
}

func (c Content) architectures() []string {
	return lo.Uniq(lo.Map(c.Platforms, func(p platforms.Platform, _ int) string {
		return withoutVariant(platforms.Format(platforms.Normalize(p)))
	}))
}

func contentOf(found *remote.Descriptor) (Content, error) {
	var present Base
	if err := present.addRemote(found); err != nil || len(present.Images) == 0 {
		return Content{}, err
	}

	all, err := Platforms(present.Images)
	if err != nil {
		return Content{}, err
	}
	config, err := present.Images[0].ConfigFile()
	if err != nil {
		return Content{}, err
	}
	return Content{Version: config.Config.Labels[VersionLabel], Platforms: all}, nil
}

// Platforms returns the platform of each image.
func Platforms(images []v1.Image) ([]platforms.Platform, error) {
	all := make([]platforms.Platform, len(images))
	for i, img := range images {
		var err error
		if all[i], err = platformOf(img); err != nil {
			return nil, err
		}
	}
	return all, nil
}
