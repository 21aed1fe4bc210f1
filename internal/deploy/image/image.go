package image

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
)

// Title is what every image of ours is called.
const Title = "observer-patch for upstream Kafka"

// Spec is what an image is made from.
type Spec struct {
	// Bundle has the changed jars.
	Bundle *bundle.Bundle
	Base   *Base
	// Platforms are the images to make, e.g. linux/arm64; none means all of the base.
	Platforms []string
	// Libs are the directories of the base whose jars are replaced; none means the one that brokers run.
	Libs []string
	// Program is the observer-patch program to put into the images; empty for none.
	Program string
	// Tool is the version of this tool.
	Tool string
	// Temp takes unpacked files and the layers; it is needed until the result is written.
	Temp string
}

// Jar is a jar that an image has in another form than its base.
type Jar struct {
	Path string `json:"path"`
	// Was is the base's digest, Is the changed jar's (SHA-256).
	Was string `json:"was"`
	Is  string `json:"is"`
}

// PlatformImage is the image of one platform.
type PlatformImage struct {
	Platform string `json:"platform"`
	Digest   string `json:"digest"`
	Base     string `json:"base"`
	Jars     []Jar  `json:"jars"`
	// Removed are class data archives of the base. They fit only the jars that were replaced.
	Removed []string `json:"removed"`
	// Unchanged are directories that have the same jars, but that brokers do not run.
	Unchanged []string `json:"unchanged"`
	// Program is where the image has the observer-patch program; empty if there is none for its platform.
	Program string `json:"program,omitempty"`
	// ProgramSHA256 is the digest of that program.
	ProgramSHA256 string `json:"programSha256,omitempty"`
}

// Result is an index with the images of all platforms, and what is attached to them.
type Result struct {
	Release string
	Index   v1.ImageIndex
	Digest  string
	Images  []PlatformImage

	images, attached []v1.Image
}

// Build makes the images. The jars of the base must be the release's own, as install demands of a Kafka home; if they are not,
// the exit code is 5. The same base, bundle and program give the same digests.
func Build(ctx context.Context, s Spec) (*Result, error) {
	bases, err := s.Base.SelectPlatforms(s.Platforms)
	if err != nil {
		return nil, err
	}
	labels := describe(s.Bundle.Statement)
	r := &Result{Release: s.Bundle.Statement.Predicate.BuildDefinition.External.Release}
	for n, base := range bases {
		if err := s.one(ctx, r, labels, base, filepath.Join(s.Temp, fmt.Sprint("platform-", n))); err != nil {
			return nil, err
		}
		if err := s.attach(r); err != nil {
			return nil, err
		}
	}
	if r.Index, err = newIndex(r.images, r.attached, labels); err != nil {
		return nil, err
	}
	digest, err := r.Index.Digest()
	r.Digest = digest.String()
	return r, err
}

// one adds the image of one platform to the result.
func (s Spec) one(ctx context.Context, r *Result, labels map[string]string, base v1.Image, temp string) error {
	platform, err := Platform(base)
	if err != nil {
		return err
	}
	digest, err := base.Digest()
	if err != nil {
		return fmt.Errorf("digest of the base image: %w", err)
	}
	if s.Base.Name != "" {
		if base, err = download(base, filepath.Join(temp, "base")); err != nil {
			return err
		}
	}
	m := PlatformImage{Platform: platform, Base: digest.String(), Removed: []string{}, Unchanged: []string{}}
	top, err := s.layer(ctx, &m, base, temp)
	if err != nil {
		return fmt.Errorf("%s: %w", platform, err)
	}
	labels = maps.Clone(labels)
	labels["org.opencontainers.image.base.digest"] = m.Base
	if s.Base.Name != "" {
		labels["org.opencontainers.image.base.name"] = s.Base.Name
	}
	img, err := assemble(base, top, labels)
	if err != nil {
		return err
	}
	if digest, err = img.Digest(); err != nil {
		return err
	}
	m.Digest = digest.String()
	r.Images, r.images = append(r.Images, m), append(r.images, img)
	return nil
}

// layer checks the base's jars and packs what replaces them.
func (s Spec) layer(ctx context.Context, m *PlatformImage, base v1.Image, temp string) (v1.Layer, error) {
	layers := filepath.Join(temp, "layers")
	defer os.RemoveAll(layers)
	base, err := repack(ctx, base, layers)
	if err != nil {
		return nil, err
	}
	below, err := listFiles(ctx, base)
	if err != nil {
		return nil, err
	}
	var changed []string
	for _, name := range slices.Sorted(maps.Keys(s.Bundle.Files)) {
		if path.Ext(name) == ".jar" {
			changed = append(changed, name)
		}
	}
	directories := s.Libs
	if len(directories) == 0 {
		libs, others, err := below.brokerLibs(changed)
		if err != nil {
			return nil, err
		}
		directories = []string{libs}
		for _, o := range others {
			m.Unchanged = append(m.Unchanged, "/"+o)
		}
	}
	homes := map[string]string{}
	for n, libs := range directories {
		homes[below.resolve(libs)] = filepath.Join(temp, fmt.Sprint(n))
	}
	stale, err := below.unpack(ctx, base, homes, changed)
	if err != nil {
		return nil, err
	}
	top := entries{base: below, all: map[string]entry{}}
	for _, libs := range slices.Sorted(maps.Keys(homes)) {
		rows, err := host.CheckCompatible(homes[libs], s.Bundle)
		if errors.Is(err, host.ErrPatched) {
			return nil, refused("the base image is patched already; use the stock image as --base")
		}
		if err != nil {
			// The message names the directory that was unpacked. People know only the one in the image.
			text := strings.ReplaceAll(err.Error(), filepath.Join(homes[libs], "libs"), "/"+libs)
			return nil, errkind.Of(err).Errorf("base image: %s", text)
		}
		for _, row := range rows {
			name := path.Join(libs, row.Name)
			header := *below[below.resolve(name)]
			// A JVM trusts a class data archive if the jars have the size and time that it remembers.
			header.ModTime = header.ModTime.Add(time.Second)
			top.add(name, header, s.Bundle.Files[row.Name])
			m.Jars = append(m.Jars, Jar{Path: "/" + name, Was: row.Was, Is: row.Is})
		}
	}
	for _, name := range stale {
		top.remove(name)
		m.Removed = append(m.Removed, "/"+name)
	}
	if err := s.addProgram(top, m); err != nil {
		return nil, err
	}
	return top.write(filepath.Join(temp, "layer.tar.gz"))
}

// assemble puts a layer on a base. The result has OCI's media types, whatever the base had. Labels by which the base
// describes itself are replaced.
func assemble(base v1.Image, top v1.Layer, labels map[string]string) (v1.Image, error) {
	below, err := base.Layers()
	if err != nil {
		return nil, fmt.Errorf("layers of the base: %w", err)
	}
	was, err := base.ConfigFile()
	if err != nil {
		return nil, fmt.Errorf("configuration of the base: %w", err)
	}
	c := was.DeepCopy()
	if len(below) != len(was.RootFS.DiffIDs) {
		return nil, refused("the base has %d layers, but its configuration names %d", len(below), len(was.RootFS.DiffIDs))
	}
	var all []mutate.Addendum
	for n, l := range below {
		all = append(all, mutate.Addendum{Layer: baseLayer{l, was.RootFS.DiffIDs[n]}})
	}
	all = append(all, mutate.Addendum{Layer: top})
	content, err := top.DiffID()
	if err != nil {
		return nil, err
	}
	c.RootFS.DiffIDs = append(c.RootFS.DiffIDs, content)
	c.History = append(c.History, v1.History{Created: was.Created, CreatedBy: "observer-patch image", Comment: Title})
	c.Author = ""
	c.Config.Labels = keep(c.Config.Labels)
	maps.Copy(c.Config.Labels, labels)
	if !was.Created.IsZero() {
		c.Config.Labels["org.opencontainers.image.created"] = was.Created.UTC().Format(time.RFC3339)
	}
	img := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	if img, err = mutate.Append(img, all...); err != nil {
		return nil, fmt.Errorf("put layers together: %w", err)
	}
	if img, err = mutate.ConfigFile(img, c); err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	return mutate.Annotations(img, labels).(v1.Image), nil
}

// keep returns the labels without those by which a base describes itself.
func keep(labels map[string]string) map[string]string {
	out := maps.Clone(labels)
	if out == nil {
		out = map[string]string{}
	}
	maps.DeleteFunc(out, func(key, _ string) bool {
		return strings.HasPrefix(key, "org.opencontainers.image.") || strings.HasPrefix(key, "org.label-schema.") || slices.Contains([]string{"maintainer", "description", "name", "summary", "vendor"}, key)
	})
	return out
}

// describe returns the labels of an image made from a bundle (OCI image specification, annotations).
func describe(s bundle.Statement) map[string]string {
	d := s.Predicate.BuildDefinition
	what := ""
	if d.External.Patch != "" {
		what = "another patch, SHA-256 " + d.External.Patch + ", "
	}
	return map[string]string{
		"org.opencontainers.image.title":       Title,
		"org.opencontainers.image.description": fmt.Sprintf("Upstream Kafka %s with jars changed by observer-patch (%smode %s). Not a release of, nor endorsed by, the project whose code it changes.", d.External.Release, what, d.External.Mode),
		"org.opencontainers.image.version":     d.External.Release,
		"org.opencontainers.image.licenses":    "Apache-2.0",
		"observer-patch.generation":            fmt.Sprint(d.Internal.Generation),
		"observer-patch.hooks.sha256":          d.Internal.HooksSHA256,
		"observer-patch.proof":                 d.External.Proof,
		"observer-patch.tool":                  s.Tool(),
	}
}
