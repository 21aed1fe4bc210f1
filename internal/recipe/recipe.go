package recipe

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/deploy/image"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs"
	"observer-patch/internal/safefs/outdir"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/advisory"
	"observer-patch/internal/upstream/versions"
)

// DefaultFile is the default file name of a recipe.
const DefaultFile = "observer-patch.yaml"

// Schema is the JSON Schema of a recipe, for editors.
//
//go:embed observer-patch.schema.json
var Schema string

// Recipe is the content of observer-patch.yaml, which describes a user's build of Kafka. After [Read], its paths are
// relative to the working directory.
type Recipe struct {
	// Kafka is an exact Kafka version, such as 4.1.0.
	Kafka string `yaml:"kafka"`
	Mode  string `yaml:"mode"`
	Scala string `yaml:"scala"`
	// Profile selects how much of the patch to build. It is "minimal" (the default) or "full".
	Profile string `yaml:"profile"`
	// Source is where to download Kafka's sources: "git", "maven", or empty to try both.
	Source string `yaml:"source"`
	// Upstream is the expected digest of all downloads, as sha256:HEX. It is required for a Kafka version that is not in
	// versions.lock.
	Upstream string `yaml:"upstream"`
	// Gradle selects whether to build with Gradle, and defaults to true. The jars are the same either way.
	Gradle  bool       `yaml:"gradle"`
	Patches []Backport `yaml:"patches"`
	// Supplier is the organization that the SBOMs give as the supplier of the outputs.
	Supplier string `yaml:"supplier"`
	// Accept lists the risks that the user accepts.
	Accept []Acceptance `yaml:"accept"`
	// Advisories is "warn" (the default) or "error". It applies to CVEs that are neither fixed nor accepted.
	Advisories string `yaml:"advisories"`
	Libraries  `yaml:",inline"`
	Image      *Image   `yaml:"image"`
	Tarball    *Tarball `yaml:"tarball"`

	file   *document
	target versions.Target
	// digests maps each key whose value is a local input file to the SHA-256 of that file.
	digests map[string]string
}

// Backport is a patch that is applied before the observer patch.
type Backport struct {
	File string `yaml:"file"`
	// Fixes lists the IDs of the CVEs that the patch fixes.
	Fixes []string `yaml:"fixes"`
}

var policies = map[string]upstream.Policy{
	"maven": upstream.OnlyMaven,
	"git":   upstream.OnlyGit,
}

var (
	sha512Digest = regexp.MustCompile(`^[0-9a-f]{128}$`)
	exactVersion = regexp.MustCompile(`^\d+\.\d+\.\d+$`)
)

// Read parses a recipe, and runs all checks that need no network. Each problem is an [*Error] of kind
// [errkind.Invalid].
func Read(file string, matrix *versions.Matrix) (*Recipe, error) {
	text, err := safefs.ReadStream(file, maxFileBytes)
	if err != nil {
		return nil, errkind.Invalid.Errorf("read the recipe: %w; 'observer-patch release init' writes one", err)
	}
	return parse(file, text, matrix)
}

// kafkaVariable stands for the value of the key kafka, anywhere in a recipe.
const kafkaVariable = "${kafka}"

// versionIn returns the value of kafkaVariable. The variable is replaced before the text is parsed, because YAML does
// not allow its braces in an unquoted value within [ ] or { }.
func versionIn(text []byte) string {
	const invalid = "0" // checkTarget reports what is wrong
	var r Recipe
	_, _ = decode("", text, &r, kafkaVariable, invalid)
	if !exactVersion.MatchString(r.Kafka) {
		return invalid
	}
	return r.Kafka
}

var anyVariable = regexp.MustCompile(`\$\{[^}]*\}`)

// checkVariables refuses a name or a path with another variable. Free text may contain one.
func (r *Recipe) checkVariables() {
	for _, key := range slices.Sorted(maps.Keys(r.file.values)) {
		isText := strings.HasPrefix(key, "accept[") || strings.HasPrefix(key, "image.labels.") ||
			strings.HasPrefix(key, "image.env.")
		if found := anyVariable.FindString(key + " " + r.file.values[key]); found != "" && !isText {
			r.file.failf(key, "unknown variable %s; a recipe has only %s", found, kafkaVariable)
		}
	}
}

func parse(file string, text []byte, matrix *versions.Matrix) (r *Recipe, err error) {
	r = &Recipe{Gradle: true, digests: map[string]string{}}
	if r.file, err = decode(file, text, r, kafkaVariable, versionIn(text)); err != nil {
		return nil, err
	}
	if r.checkVariables(); r.file.err() != nil {
		return nil, r.file.err()
	}

	r.checkJars(matrix)
	r.checkUpstreamKey()
	r.checkAcceptances()
	r.checkLibraries()
	if r.Image != nil {
		r.checkImage()
	}
	if r.Tarball != nil {
		r.checkTarball()
	}
	if err := r.file.err(); err != nil {
		return nil, err
	}
	return r, nil
}

// Policy returns where the recipe takes upstream's sources from.
func (r *Recipe) Policy() upstream.Policy {
	if r.Source == "" {
		return upstream.DefaultPolicy(r.Gradle)
	}
	return policies[r.Source]
}

// PatchFiles returns the paths of the backports, in order.
func (r *Recipe) PatchFiles() []string {
	return lo.Map(r.Patches, func(b Backport, _ int) string { return b.File })
}

// LockFile returns the path of the recipe's lock: observer-patch.lock for observer-patch.yaml.
func (r *Recipe) LockFile() string { return r.locate(r.name() + ".lock") }

// BundleDir returns the output directory for the jars. It does not depend on the recipe's content, so that scripts can
// hard-code it.
func (r *Recipe) BundleDir() string { return r.locate(filepath.Join("dist", r.name())) }

func (r *Recipe) name() string {
	return strings.TrimSuffix(filepath.Base(r.file.name), filepath.Ext(r.file.name))
}

// locate resolves a path that is relative to the recipe. An empty path stays empty.
func (r *Recipe) locate(name string) string {
	if name == "" || filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(r.file.name), name)
}

// input registers a local input file that the given recipe key refers to. It stores the file's digest in r.digests, and
// returns the file's resolved path.
func (r *Recipe) input(key, name string) string {
	if name == "" {
		r.file.failf(key, "missing; specify a file")
		return ""
	}

	digest, err := fileDigest(r.locate(name))
	if err != nil {
		r.file.failf(key, "%w; paths are relative to the recipe", err)
	}
	r.digests[key] = digest
	return r.locate(name)
}

func patchKey(index int) string { return fmt.Sprintf("patches[%d].file", index) }

func (r *Recipe) checkJars(matrix *versions.Matrix) {
	r.checkTarget(matrix)
	if _, known := policies[r.Source]; !known && r.Source != "" {
		r.file.failf("source", "expected git or maven, found %q", r.Source)
	}
	r.file.check("supplier", bundle.CheckSupplier(r.Supplier))
	if !slices.Contains([]string{"", "warn", "error"}, r.Advisories) {
		r.file.failf("advisories", "expected warn or error, found %q", r.Advisories)
	}

	for i, backport := range r.Patches {
		r.Patches[i].File = r.input(patchKey(i), backport.File)
		for j, id := range backport.Fixes {
			if !advisory.IsID(id) {
				r.file.failf(fmt.Sprintf("patches[%d].fixes[%d]", i, j), "expected an ID such as CVE-2026-33557, found %q", id)
			}
		}
	}
}

// checkTarget validates the keys kafka, mode, profile and scala separately, so that an error points to the right key.
func (r *Recipe) checkTarget(matrix *versions.Matrix) {
	if !exactVersion.MatchString(r.Kafka) {
		r.file.failf("kafka", "expected an exact version such as 4.1.0, found %q; see 'observer-patch versions'", r.Kafka)
		return
	}

	var err error
	if _, err = matrix.Target(r.Kafka, versions.Variant{}); err != nil {
		r.file.check("kafka", err)
		return
	}
	if _, err = matrix.Target(r.Kafka, versions.Variant{Mode: r.Mode}); err != nil {
		r.file.check("mode", err)
		return
	}
	if _, err = matrix.Target(r.Kafka, versions.Variant{Profile: r.Profile}); err != nil {
		r.file.check("profile", err)
		return
	}
	r.target, err = matrix.Target(r.Kafka, r.variant())
	r.file.check("scala", err)
}

func (r *Recipe) variant() versions.Variant {
	return versions.Variant{Mode: r.Mode, Scala: r.Scala, Profile: r.Profile}
}

// ruleKey returns the recipe key of a library rule, such as libraries.org.eclipse.jetty.
func ruleKey(rule string) string {
	name, _, _ := strings.Cut(rule, "=")
	return "libraries." + name
}

func (r *Recipe) checkLibraries() {
	for _, key := range []string{"libraries", "add-libraries"} {
		if r.file.lines[key] != 0 && r.Image == nil && r.Tarball == nil {
			r.file.failf(key, "libraries apply only to an image or a tarball; add the key 'image' or 'tarball'")
		}
	}

	for i, rule := range r.Replace {
		_, err := parseLibrary(rule)
		r.file.check(ruleKey(rule), err)

		name, value, _ := strings.Cut(rule, "=")
		r.Replace[i] = name + "=" + r.libraryInput(ruleKey(rule), value)
	}

	for i, value := range r.Add {
		key := fmt.Sprintf("add-libraries[%d]", i)
		_, err := parseAddition(value)
		r.file.check(key, err)
		r.Add[i] = r.libraryInput(key, value)
	}
}

// libraryInput is like [Recipe.input] if the value is the path of a jar. It returns Maven coordinates unchanged.
func (r *Recipe) libraryInput(key, value string) string {
	file, _, _ := strings.Cut(value, "@sha256:")
	if !libs.IsJar(file) {
		return value
	}
	return r.input(key, file) + strings.TrimPrefix(value, file)
}

func (r *Recipe) checkImage() {
	want := r.Image
	want.Base = r.checkBase(want.Base)
	want.Out = r.locate(want.Out)
	if want.Tarball != "" {
		want.Tarball = r.locate(want.Tarball)
		want.SHA512 = r.checksum("image.sha512", want.SHA512)
	}
	if want.SHA512 != "" && want.Tarball == "" {
		r.file.failf("image.sha512", "requires image.tarball; set both keys or neither")
	}

	if len(want.Push) == 0 && want.Out == "" {
		r.file.failf("image", "the image has no destination; add 'push' for a registry, or 'out' for a file")
	}
	r.file.check("image.push", want.SetPush(want.Push))
	r.checkAdditions()
	if want.Out != "" {
		r.file.check("image.out", cmp.Or(r.checkOutput(want.Out), image.CheckOutput(want.Out)))
	}
	for _, key := range slices.Sorted(maps.Keys(want.Labels)) {
		r.file.check("image.labels."+key, image.CheckLabel(key, want.Labels[key]))
	}
	for i, platform := range want.Platforms {
		_, err := image.ParsePlatforms(platform)
		r.file.check(fmt.Sprintf("image.platforms[%d]", i), err)
	}
}

func (r *Recipe) checkAdditions() {
	want := r.Image
	for _, to := range slices.Sorted(maps.Keys(want.Files)) {
		key := "image.files." + to
		want.Files[to] = r.locate(want.Files[to])
		file, err := image.ReadFile(to, want.Files[to])
		r.file.check(key, err)
		r.digests[key] = "sha256:" + file.SHA256
		if file.Executable {
			r.digests[key] += " executable"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(want.Env)) {
		r.file.check("image.env."+name, image.CheckVariable(name, want.Env[name]))
	}
}

// checkBase returns the reference of a base image in a registry, or the path of a local base image.
func (r *Recipe) checkBase(base string) string {
	const key = "image.base"
	if base == "" {
		r.file.failf(key, "missing; specify an image, for example %s",
			cmp.Or(r.target.UpstreamImage(), "one with Java, together with Kafka's tarball in image.tarball"))
		return ""
	}

	info, err := os.Stat(r.locate(base))
	if err == nil && info.IsDir() {
		// Hashing index.json is enough, because it contains the digests of everything else in an OCI layout.
		return filepath.Dir(r.input(key, filepath.Join(base, "index.json")))
	}
	if err == nil || image.IsPath(base) {
		return r.input(key, base)
	}

	r.file.check(key, r.Image.Registry().Check(base))
	return base
}

func (r *Recipe) hasRemoteBase() bool { return r.Image != nil && r.digests["image.base"] == "" }

func (r *Recipe) checkTarball() {
	want := r.Tarball
	if want.Base == "" {
		r.file.failf("tarball.base", "missing; specify the path of upstream's tarball")
	}
	want.Base = r.locate(want.Base)
	want.SHA512 = r.checksum("tarball.sha512", want.SHA512)
	want.Out = r.locate(cmp.Or(want.Out, filepath.Join("dist", r.name()+".tgz")))

	r.file.check("tarball.out", r.checkOutput(want.Out))
	if r.Image != nil && resolved(r.Image.Out) == resolved(want.Out) {
		r.file.failf("tarball.out", "the image is written to %s too; choose another file", want.Out)
	}
}

// checksum validates and normalizes the SHA-512 of upstream's tarball. The user must write the digest in the recipe
// itself. A downloaded checksum file would prove nothing, because it comes from the same mirror as the tarball. The
// lock file is not trusted either; see [Lock].
func (r *Recipe) checksum(key, value string) string {
	digest := strings.ToLower(strings.Join(strings.Fields(value), ""))
	if !sha512Digest.MatchString(digest) {
		r.file.failf(key, "expected the tarball's SHA-512 as 128 hexadecimal digits, found %q; "+
			"copy them once from upstream's .sha512 file, and commit them", value)
	}
	r.file.values[key] = digest // a change of case or spacing must not make the lock stale
	return digest
}

// checkOutput refuses an output path that would overwrite an input, another output, a directory or a special file.
func (r *Recipe) checkOutput(file string) error {
	if err := cmp.Or(checkOutsideBundle(r.BundleDir(), file), outdir.CheckFile(file)); err != nil {
		return err
	}
	if info, err := os.Stat(file); err == nil && info.IsDir() {
		return fmt.Errorf("%s is a directory; specify a file", file)
	}

	for _, own := range []string{r.file.name, r.LockFile(), r.vexFile(), r.BundleDir()} {
		if resolved(own) == resolved(file) {
			return fmt.Errorf("%s is the recipe, its lock, its VEX document or its jars; choose another file", file)
		}
	}
	for key, value := range r.file.values {
		mayBeInput := !strings.HasSuffix(key, ".out") && !strings.HasPrefix(key, "image.labels.") &&
			!strings.HasPrefix(key, "image.env.")
		if mayBeInput && resolved(r.locate(value)) == resolved(file) {
			return fmt.Errorf("%s is the input %s; choose another file", file, key)
		}
	}
	return nil
}
