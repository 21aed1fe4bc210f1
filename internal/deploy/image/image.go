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

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/samber/lo"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/deploy/tartree"
	"observer-patch/internal/pipeline/bundle"
)

// Title is the org.opencontainers.image.title of every built image.
const Title = "observer-patch for Apache Kafka"

// jdkLabel records the major version of the JDK that compiled the jars. It is a label because some tools drop
// attachments when they copy an image.
const jdkLabel = "observer-patch.jdk"

// filesDir is where the files of a platform are unpacked, below its temporary directory.
const filesDir = "files"

// Spec holds the inputs of [Build].
type Spec struct {
	// Bundle provides the patched jars.
	Bundle *bundle.Bundle
	Base   *Base
	// Kafka, if not nil, adds upstream's distribution to a base that contains only a JRE.
	Kafka *KafkaLayer
	// Platforms selects platforms; see [ParsePlatforms]. Empty means all platforms of the base.
	Platforms []string
	// Libs lists the directories in the base to patch. Empty means autodetect.
	Libs []string
	// ObserverctlDir, if not empty, is the directory from which observerctl is copied into the image.
	ObserverctlDir string
	// Labels are added to the image, and replace any others with the same key. Each must pass [CheckLabel].
	Labels map[string]string
	// Files and Env are added to the image. Each variable must pass [CheckVariable].
	Files []File
	Env   map[string]string
	// Supplier replaces the supplier in the bundle's SBOM, unless it is empty.
	Supplier string
	// Created is the creation time of the image. If it is zero, the image keeps the time of its base.
	Created time.Time
	// Tool is the observer-patch version recorded in the provenance.
	Tool string
	// Temp is a scratch directory that must outlive the Result.
	Temp string
	// CacheDir, if not empty, keeps the layers of the base and of the result for later builds.
	CacheDir string
	libs.Options
}

// Jar is a jar that was replaced in the base image.
type Jar struct {
	Path string `json:"path"`
	// Before and After are hex SHA-256 digests.
	Before string `json:"was"`
	After  string `json:"is"`
}

// PlatformImage describes the image built for one platform.
type PlatformImage struct {
	Platform string `json:"platform"`
	Digest   string `json:"digest"`
	Base     string `json:"base"`
	Jars     []Jar  `json:"jars"`
	// Removed lists the class data sharing (CDS) archives that the new jars invalidated.
	Removed []string `json:"removed"`
	// Unchanged lists the directories whose Kafka jars were left unpatched, because brokers do not load them.
	Unchanged []string `json:"unchanged"`
	// Notices lists the NOTICE file of each patched Kafka home.
	Notices []string `json:"notices"`
	// Binary is the path of observerctl in the image, or empty if it was not added.
	Binary string `json:"program,omitempty"`
	// BinarySHA256 is the hex digest of that binary.
	BinarySHA256 string `json:"programSha256,omitempty"`
	Additions
	// Reused is set if this machine has built the same image before, and has taken its layer from the cache.
	Reused bool `json:"reused,omitempty"`
	// Documents is the digest of the attachment (OCI referrer) that contains all documents of this image.
	Documents string `json:"documents"`
	// Unattached lists the media types of the attachments that the registry rejected. [Result.Push] sets it.
	Unattached []string `json:"unattached,omitempty"`
	// MissingDocuments lists the files that are in none of the accepted attachments. [Result.Push] sets it.
	MissingDocuments []string `json:"-"`
	libs.Report

	inventory []bundle.Library
	// documents maps the file name of each document to its content.
	documents   map[string][]byte
	attachments []v1.Image
}

// Result is a multi-platform index and its attachments.
type Result struct {
	Release string
	Index   v1.ImageIndex
	Digest  string
	Images  []PlatformImage
	// VEX is the OpenVEX document of the index and of all its platforms, or nil.
	VEX []byte

	// attestations maps the digest of each platform image to its OpenVEX document.
	attestations map[string][]byte

	images []v1.Image
}

// Build builds one image per platform. The same inputs yield the same digests. The error is
// [errkind.Refused] if the base fails [libs.NewPlan] or, for arm64, [libs.Plan.CheckARM64]. Each image must pass
// [libs.Base.Verify].
func Build(ctx context.Context, s Spec) (*Result, error) {
	bases, err := s.platformBases(ctx)
	if err != nil {
		return nil, err
	}

	labels := lo.Assign(bundleLabels(s.Bundle.Statement), s.Labels)
	if err := s.additions().label(labels); err != nil {
		return nil, err
	}
	if s.VEX != nil {
		// This label makes the image digest depend on the list of fixed CVEs. If a CVE is removed from the list, the old VEX
		// document therefore does not stay attached to the new image.
		labels["observer-patch.fixes"] = strings.Join(s.VEX.Fixes(), ",")
	}

	r := &Result{Release: s.Bundle.Statement.Predicate.BuildDefinition.External.Release}
	for _, base := range bases {
		img, report, err := s.buildPlatform(ctx, base, labels)
		if err != nil {
			return nil, err
		}
		r.images, r.Images = append(r.images, img), append(r.Images, report)
		if err := s.attach(r); err != nil {
			return nil, err
		}
	}

	if r.Index, err = newIndex(r.images, r.Images, labels); err != nil {
		return nil, err
	}

	digest, err := r.Index.Digest()
	if err != nil {
		return nil, err
	}
	r.Digest = digest.String()
	return r, s.addVEX(r)
}

// jarDirs returns the directories in which the given jars are replaced, and any others that have them.
func (s Spec) jarDirs(files tartree.Tree, jars []string) (dirs, others []string, err error) {
	dirs = s.Libs
	if len(dirs) == 0 {
		dirs = []string{""}
		if dirs[0], others, err = brokerLibs(files, jars); err != nil {
			return nil, nil, err
		}
	}
	dirs = lo.Map(dirs, func(dir string, _ int) string { return files.Resolve(dir) })
	slices.Sort(dirs)
	return slices.Compact(dirs), others, nil
}

// buildLayer returns the layer that replaces the jars among the base's files, and verifies the result.
func (s Spec) buildLayer(
	ctx context.Context, report *PlatformImage, base v1.Image, files *tartree.Stack, temp string,
) (v1.Layer, error) {
	config, err := s.configOf(base)
	if err != nil {
		return nil, err
	}

	below := files.Tree
	var changed []string
	for _, file := range slices.Sorted(maps.Keys(s.Bundle.Files)) {
		if path.Ext(file) == ".jar" {
			changed = append(changed, file)
		}
	}

	dirs, others, err := s.jarDirs(below, changed)
	if err != nil {
		return nil, err
	}
	for _, other := range others {
		report.Unchanged = append(report.Unchanged, "/"+other)
	}
	unpatched, err := extractJars(files, config.Config, dirs, filepath.Join(temp, filesDir))
	if err != nil {
		return nil, err
	}

	top := layerBuilder{base: below, all: map[string]entry{}}
	if err := s.replaceJars(ctx, top, report, files, unpatched); err != nil {
		return nil, err
	}
	for _, dir := range unpatched.Dirs {
		if err := s.addLicenseDocuments(top, report, files, libs.KafkaHome(below, dir)); err != nil {
			return nil, err
		}
	}

	stale, err := staleCDSArchives(files, changed)
	if err != nil {
		return nil, err
	}

	replaceCDSArchives(top, report, stale, config.Config)
	checkLibc(below, unpatched.Dirs, report)
	if err := s.addObserverctl(top, report); err != nil {
		return nil, err
	}

	if err := s.addFiles(top, dirs); err != nil {
		return nil, err
	}

	layer, err := top.write(filepath.Join(temp, "layer.tar.gz"))
	if err != nil {
		return nil, err
	}
	if err := applyLayer(ctx, files, layer); err != nil {
		return nil, err
	}
	patched, err := extractJars(files, config.Config, unpatched.Dirs, unpatched.Temp)
	if err != nil {
		return nil, err
	}

	coverage, err := patched.Verify(s.Bundle, s.Options)
	report.Warnings = append(report.Warnings, coverage.Warnings()...)
	return layer, err
}

// replaceJars adds the patched jars and the replaced libraries to top, and describes the result in report.
func (s Spec) replaceJars(
	ctx context.Context, top layerBuilder, report *PlatformImage, files *tartree.Stack, unpatched libs.Base,
) error {
	plan, err := libs.NewPlan(ctx, unpatched, s.Bundle, s.Options)
	if errors.Is(err, host.ErrPatched) {
		return refusef("the base image is already patched; use the stock image as the base")
	}
	if err != nil {
		return fmt.Errorf("base image: %w", err)
	}

	switch withoutVariant(report.Platform) {
	case "linux/arm64":
		err = plan.CheckARM64()
	case "linux/amd64":
		err = plan.CheckAMD64()
	}
	if err != nil {
		return fmt.Errorf("base image: %w", err)
	}

	for _, change := range slices.Concat(plan.Kafka, plan.Libraries) {
		content, err := os.ReadFile(change.File)
		if err != nil {
			return err
		}
		top.add(change.Path, plan.Header(change), content)
	}

	for _, change := range plan.Libraries {
		if _, overwritten := top.all[change.Old]; !overwritten && change.Old != "" {
			top.remove(change.Old)
		}
	}

	for _, change := range plan.Kafka {
		report.Jars = append(report.Jars, Jar{Path: "/" + change.Path, Before: change.Before, After: change.After})
	}

	if report.inventory, err = plan.Inventory(); err != nil {
		return err
	}
	report.Report = plan.Report
	if err := checkMachine(files, unpatched.Env, report.Platform); err != nil {
		return err
	}
	return checkJava(files, unpatched.Env, slices.Concat(plan.Kafka, plan.Libraries), report)
}

// configOf returns a copy of the base's configuration, with the user's variables.
func (s Spec) configOf(base v1.Image) (*v1.ConfigFile, error) {
	config, err := base.ConfigFile()
	if err != nil {
		return nil, fmt.Errorf("configuration of the base: %w", err)
	}
	config = config.DeepCopy()
	config.Config.Env = withEnv(config.Config.Env, s.Env)
	return config, nil
}

// mountable lets a registry that has the base take a layer from there, instead of an upload.
func (s Spec) mountable(layer v1.Layer) v1.Layer {
	from, err := name.ParseReference(s.Base.Name)
	if err != nil {
		return layer
	}
	return &remote.MountableLayer{Layer: layer, Reference: from}
}

// assemble appends top to base, converts to OCI media types, and replaces the base's descriptive labels.
func (s Spec) assemble(base v1.Image, top v1.Layer, labels map[string]string) (v1.Image, error) {
	below, err := base.Layers()
	if err != nil {
		return nil, fmt.Errorf("layers of the base: %w", err)
	}

	config, err := s.configOf(base)
	if err != nil {
		return nil, err
	}
	if !s.Created.IsZero() {
		config.Created = v1.Time{Time: s.Created}
	}

	var all []mutate.Addendum
	for n, l := range below {
		all = append(all, mutate.Addendum{Layer: s.mountable(baseLayer{Layer: l, content: config.RootFS.DiffIDs[n]})})
	}

	all = append(all, mutate.Addendum{Layer: top})
	content, err := top.DiffID()
	if err != nil {
		return nil, err
	}

	config.RootFS.Type = "layers" // the OCI schema requires it, even if the base omits it
	config.RootFS.DiffIDs = append(config.RootFS.DiffIDs, content)
	config.History = append(config.History, v1.History{
		Created:   config.Created,
		CreatedBy: "observer-patch image",
		Comment:   Title,
	})

	config.Author = ""
	config.Config.Labels = inheritedLabels(config.Config.Labels)
	if !config.Created.IsZero() {
		config.Config.Labels["org.opencontainers.image.created"] = config.Created.UTC().Format(time.RFC3339)
	}
	maps.Copy(config.Config.Labels, labels)

	img, err := mutate.Append(asOCI(empty.Image, types.OCIConfigJSON), all...)
	if err != nil {
		return nil, fmt.Errorf("append layers: %w", err)
	}
	if img, err = mutate.ConfigFile(img, config); err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	return mutate.Annotations(img, labels).(v1.Image), nil
}

// asOCI sets the media type of the manifest to OCI, and the media type of the configuration to configType.
func asOCI(img v1.Image, configType types.MediaType) v1.Image {
	return mutate.ConfigMediaType(mutate.MediaType(img, types.OCIManifestSchema1), configType)
}
