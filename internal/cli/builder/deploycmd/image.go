package deploycmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/deploy/image"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recipe"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/advisory"
)

// imageOptions are the flags of image.
type imageOptions struct {
	recipe.Image
	labels, files, env, push []string
	digestFile               string
	supplier                 cmdutil.Supplier
	dryRun                   bool
	overwrite                bool
	libraries                libraryFlags
	signature                cmdutil.SignatureFlags
	format                   cli.Format
}

const (
	overwriteUsage  = "push even if the tag has another Kafka version, or more platforms"
	pushUsage       = "push the image to a registry under this name; repeatable"
	digestFileUsage = "write the image's digest to this `file`"
)

// NewImage returns the image command.
func NewImage(env *cmdutil.Env) *cobra.Command {
	var o imageOptions
	cmd := &cobra.Command{
		Use:   "image BUNDLE --base IMAGE",
		Short: "Put patched jars into a Kafka image",
		Long: `Replace Kafka's jars in IMAGE with the patched jars in BUNDLE, and push the result or write it to a file.
No container engine is needed. SOURCE_DATE_EPOCH sets the creation time.

For a signed image, use 'observer-patch release'. For details, see 'observer-patch help image.md'.`,
		Example: `  observer-patch image dist/4.1.0-kraft-minimal --base docker.io/apache/kafka:4.1.0 ` +
			`--push registry.example/kafka:4.1.0-observer
  observer-patch image dist/4.1.0-kraft-minimal --base apache/kafka:4.1.0 --platform linux/arm64 --out kafka.tar`,
		Args: cli.ExactlyOneArg("a bundle"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.validate(); err != nil {
				return err
			}
			return o.run(cmd.Context(), env, args[0])
		},
	}

	f := cmd.Flags()
	f.StringVar(&o.Base, "base", "", "the Kafka image to patch: a registry reference, an archive or an OCI layout")
	f.StringVar(&o.Tarball, "tarball", "", "Kafka's binary distribution (.tgz), for a base image with only a JRE")
	f.StringVar(&o.SHA512, "sha512", "", "the expected SHA-512 of --tarball: the digest, or upstream's .sha512 file")
	f.StringArrayVar(&o.push, "push", nil, pushUsage)
	f.StringVar(&o.digestFile, "digest-file", "", digestFileUsage)
	f.BoolVar(&o.overwrite, "overwrite", false, overwriteUsage)
	f.StringVar(&o.Out, "out", "", "write the image to this file, for 'podman load' or 'docker load'")
	f.StringSliceVar(&o.Platforms, "platform", nil,
		"build only these platforms, such as linux/arm64")
	f.StringArrayVar(&o.Libs, "libs", nil,
		"directory of Kafka's jars in the image; repeatable (default: detected)")
	f.StringArrayVar(&o.labels, "label", nil, "add a label to the image, as `KEY=VALUE`; repeatable")
	f.StringArrayVar(&o.files, "file", nil, "add a file to the image, as `PATH_IN_IMAGE=LOCAL_FILE`; repeatable")
	f.StringArrayVar(&o.env, "env", nil, "set an environment variable in the image, as `NAME=VALUE`; repeatable")
	o.supplier.AddFlag(f)
	f.BoolVar(&o.WithObserverctl, "with-observerctl", false, "add observerctl to the image")
	f.BoolVar(&o.dryRun, "dry-run", false, "run the checks, but change nothing")
	f.BoolVar(&o.Insecure, "insecure", false,
		"connect to registries by plain HTTP")
	o.libraries.addFlags(f)
	o.signature.AddFlags(f)
	o.format.AddFlag(cmd)
	return cmd
}

func (o *imageOptions) validate() error {
	out, statErr := os.Stat(o.Out)
	switch {
	case o.Base == "":
		return errkind.Invalid.Errorf("--base is missing; specify the Kafka image to patch, with the bundle's Kafka and " +
			"Scala versions, or an image with Java together with --tarball")
	case o.Out == "" && len(o.push) == 0 && !o.dryRun:
		return errkind.Invalid.Errorf(
			"no destination for the image; use --push NAME to push it to a registry, or --out FILE to write a file")
	case statErr == nil && out.IsDir():
		return errkind.Invalid.Errorf("--out %s is a directory; expected a file, for example %s",
			o.Out, filepath.Join(o.Out, "kafka.tar"))
	}

	if _, err := image.ParsePlatforms(o.Platforms...); err != nil {
		return err
	}
	var labelsErr, filesErr, envErr error
	o.Labels, labelsErr = parsePairs("--label", "KEY=VALUE", o.labels, image.CheckLabel)
	o.Env, envErr = parsePairs("--env", "NAME=VALUE", o.env, image.CheckVariable)
	o.Files, filesErr = parsePairs("--file", "PATH_IN_IMAGE=LOCAL_FILE", o.files, func(to, from string) error {
		_, err := image.ReadFile(to, from)
		return err
	})
	return cmp.Or(labelsErr, envErr, filesErr, o.SetPush(o.push), o.signature.Validate())
}

// parsePairs parses the values of a flag, which have the given form.
func parsePairs(flag, form string, pairs []string, check func(key, value string) error) (map[string]string, error) {
	parsed := map[string]string{}
	for _, pair := range pairs {
		key, value, hasValue := strings.Cut(pair, "=")
		if !hasValue {
			return nil, errkind.Invalid.Errorf("%s %q: expected %s", flag, pair, form)
		}
		if err := check(key, value); err != nil {
			return nil, err
		}
		parsed[key] = value
	}
	return parsed, nil
}

func (o *imageOptions) run(ctx context.Context, env *cmdutil.Env, dir string) error {
	packager, err := o.libraries.newPackager(env)
	if err != nil {
		return err
	}
	packager.DryRun, packager.Overwrite, packager.Supplier = o.dryRun, o.overwrite, string(o.supplier)
	packager.DigestFile = o.digestFile

	bundle, err := o.signature.Open(ctx, dir)
	if err != nil {
		return err
	}
	o.signature.WarnUnsigned(env)
	advisories, err := assess(env, bundle)
	if err != nil {
		return err
	}

	built, err := packager.Image(ctx, bundle, o.Image, o.libraries.Libraries)
	if err != nil {
		return err
	}
	result := imageResult{ImageResult: built, advisories: advisories}
	result.plainHTTP = built.Pushed != "" && o.Registry().IsPlainHTTP(ctx, o.Push[0])
	return result.print(env, o)
}

// imageResult is what image prints.
type imageResult struct {
	*recipe.ImageResult

	advisories advisory.Assessment
	plainHTTP  bool
}

// printDocuments prints where to find the SBOM, NOTICE and provenance of each platform's image.
func (r imageResult) printDocuments(b *strings.Builder) {
	b.WriteString("\nSBOM, NOTICE and provenance of the image (those in the bundle describe only the bundle):\n")
	repository, _, _ := strings.Cut(r.Pushed, "@")
	pull := "oras pull"
	if r.plainHTTP {
		pull += " --plain-http" // oras does not fall back to HTTP automatically
	}

	for _, img := range r.Images {
		switch {
		case r.File != "":
			fmt.Fprintf(b, "  %s/\n", image.DocumentsDir(r.File, img.Platform))
		case len(img.MissingDocuments) > 0:
			fmt.Fprintf(b, "  %s: the registry lacks %s; add --out FILE to get them\n",
				img.Platform, textutil.JoinAnd(img.MissingDocuments))
		default:
			fmt.Fprintf(b, "  %s -o %s %s@%s\n",
				pull, textutil.ShellQuote(image.DocumentsDir("image", img.Platform)), repository, img.Documents)
		}
	}
}

func (r imageResult) print(env *cmdutil.Env, o *imageOptions) error {
	if done, err := o.format.EncodeJSON(env.Out, r); done {
		return err
	}

	var b strings.Builder
	fmt.Fprintf(&b, "Kafka %s, patched, from %s\n", r.Release, o.Base)
	for _, img := range r.Images {
		printPlatform(&b, img)
	}

	fmt.Fprintf(&b, "  CVEs: %s\n", r.advisories)
	if !o.dryRun {
		r.printDocuments(&b) // printed first so that the image's digest, which users need for signing, comes last
	}

	switch {
	case o.dryRun:
		b.WriteString("\nNothing was written: this was a dry run.\n")
	case r.Pushed != "":
		fmt.Fprintf(&b, "\nTagged %s\nPushed %s\n", strings.Join(r.Tags, "\n       "), r.Pushed)
	}

	if r.File != "" && !o.dryRun {
		fmt.Fprintf(&b, "\nNext: podman load -i %[1]s        (or: docker load -i %[1]s)\n      podman run %s\n",
			textutil.ShellQuote(r.File), r.Name)
	}

	_, err := fmt.Fprint(env.Out, b.String())
	return err
}

// printPlatform lists what has changed in the image of one platform.
func printPlatform(w io.Writer, img image.PlatformImage) {
	fmt.Fprintf(w, "  %s  %s\n", img.Platform, img.Digest)
	if img.Reused {
		fmt.Fprintln(w, "    reused     the layer that this machine has built from the same inputs")
	}
	for _, j := range img.Jars {
		fmt.Fprintf(w, "    replaced   %s\n", j.Path)
	}

	for _, name := range img.Removed {
		fmt.Fprintf(w, "    removed    %s (class data archive of the stock jars)\n", name)
	}

	for _, name := range img.Unchanged {
		fmt.Fprintf(w, "    unchanged  %s (not used by the broker)\n", name)
	}

	printLibraries(w, "    %-10s %s\n", img.Report)
	for _, name := range img.Notices {
		fmt.Fprintf(w, "    extended   %s\n", name)
	}
	if img.Binary != "" {
		fmt.Fprintf(w, "    added      %s\n", img.Binary)
	}
	for _, name := range slices.Sorted(maps.Keys(img.Files)) {
		fmt.Fprintf(w, "    added      %s\n", name)
	}
	for _, name := range slices.Sorted(maps.Keys(img.Env)) {
		fmt.Fprintf(w, "    set        %s\n", name)
	}
}
