package deploycmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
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
	labels    []string
	supplier  cmdutil.Supplier
	dryRun    bool
	overwrite bool
	libraries libraryFlags
	signature cmdutil.SignatureFlags
	format    cli.Format
}

const overwriteUsage = "push even if the tag has another Kafka version, or more platforms"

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
	f.StringVar(&o.Push, "push", "", "push the image to a registry under this name")
	f.BoolVar(&o.overwrite, "overwrite", false, overwriteUsage)
	f.StringVar(&o.Out, "out", "", "write the image to this file, for 'podman load' or 'docker load'")
	f.StringSliceVar(&o.Platforms, "platform", nil,
		"build only these platforms, such as linux/arm64")
	f.StringArrayVar(&o.Libs, "libs", nil,
		"directory of Kafka's jars in the image; repeatable (default: detected)")
	f.StringArrayVar(&o.labels, "label", nil, "add a label to the image, as `KEY=VALUE`; repeatable")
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
	case o.Out == "" && o.Push == "" && !o.dryRun:
		return errkind.Invalid.Errorf(
			"no destination for the image; use --push NAME to push it to a registry, or --out FILE to write a file")
	case statErr == nil && out.IsDir():
		return errkind.Invalid.Errorf("--out %s is a directory; expected a file, for example %s",
			o.Out, filepath.Join(o.Out, "kafka.tar"))
	}

	if _, err := image.ParsePlatforms(o.Platforms...); err != nil {
		return err
	}
	if err := o.parseLabels(); err != nil {
		return err
	}
	if o.Push != "" {
		if err := o.Registry().CheckDestination(o.Push); err != nil {
			return err
		}
	}
	return o.signature.Validate()
}

func (o *imageOptions) parseLabels() error {
	o.Labels = map[string]string{}
	for _, label := range o.labels {
		key, value, hasValue := strings.Cut(label, "=")
		if !hasValue {
			return errkind.Invalid.Errorf("--label %q: expected KEY=VALUE", label)
		}
		if err := image.CheckLabel(key, value); err != nil {
			return err
		}
		o.Labels[key] = value
	}
	return nil
}

func (o *imageOptions) run(ctx context.Context, env *cmdutil.Env, dir string) error {
	packager, err := o.libraries.newPackager(env)
	if err != nil {
		return err
	}
	packager.DryRun, packager.Overwrite, packager.Supplier = o.dryRun, o.overwrite, string(o.supplier)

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
	result.plainHTTP = built.Pushed != "" && o.Registry().IsPlainHTTP(ctx, o.Push)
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
		fmt.Fprintf(&b, "\nPushed %s\n", r.Pushed)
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
}
