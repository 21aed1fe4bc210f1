package recipe

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/safefs"
	"observer-patch/internal/safefs/outdir"
)

const (
	lockHeader = "# Written by 'observer-patch release'. Commit this file, and change it only with --update.\n"
	updateHint = "if the change is intended, run 'observer-patch release --update' and commit the lock"
)

// Lock pins what a recipe is built from, and what results. Digests have the form sha256:HEX.
type Lock struct {
	// Inputs has the inputs that are known without a network, by key: the tool's version, and each value of the recipe
	// that affects an output. A value that names a file is followed by the file's digest.
	Inputs map[string]string `yaml:"inputs"`
	// Signed records that the recipe has been released with a key, so that a forgotten key is noticed.
	Signed  bool    `yaml:"signed,omitempty"`
	Image   Product `yaml:"image,omitempty"`
	Tarball Product `yaml:"tarball,omitempty"`
	Jars    Product `yaml:"jars"`

	// file is nil if there is no lock yet.
	file *document
}

// Product pins one output, and the inputs that were resolved for it.
type Product struct {
	// Digest is that of the image's index, of the tarball, or of the SHA256SUMS of the jars.
	Digest string `yaml:"digest"`
	// Archive is the digest of the file with the image, and Base that of a base image in a registry.
	Archive string `yaml:"archive,omitempty"`
	Base    string `yaml:"base,omitempty"`
	// JDK is the version and vendor of the compiler. Commit is set if the sources came from git.
	JDK    string `yaml:"jdk,omitempty"`
	Commit string `yaml:"commit,omitempty"`
	// Binaries has the digest of observer-patch in the image, by platform, or "none" where it was not available.
	Binaries map[string]string `yaml:"binaries,omitempty"`
	// Artifacts has the digests of sources, compilers and libraries from Maven, by package URL.
	Artifacts map[string]string `yaml:"artifacts,omitempty"`
	// Obsolete has the keys of the library rules that the base already fulfills.
	Obsolete []string `yaml:"obsolete,omitempty"`
}

// The products, by their keys in a lock.
const (
	jarsProduct    = "jars"
	imageProduct   = "image"
	tarballProduct = "tarball"
)

var digestPattern = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

// ReadLock parses a lock. A missing file gives an empty lock, and a damaged one an [*Error].
func ReadLock(file string) (Lock, error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return Lock{}, nil
	}
	if err != nil {
		return Lock{}, err
	}

	var lock Lock
	if lock.file, err = decode(file, text, &lock); err != nil {
		return Lock{}, fmt.Errorf("%w\nThe lock is damaged. Restore it, or delete it to pin all inputs anew", err)
	}
	return lock, nil
}

func (l Lock) format() ([]byte, error) {
	text, err := yaml.Marshal(l)
	return append([]byte(lockHeader), text...), err
}

// write replaces the file unless it has this content, and reports whether it did.
func (l Lock) write(file string) (bool, error) {
	text, err := l.format()
	if err != nil {
		return false, err
	}
	if old, err := os.ReadFile(file); err == nil && bytes.Equal(old, text) {
		return false, nil
	}
	return true, outdir.WriteFile(file, text)
}

// inputs returns the value of [Lock.Inputs]. A new key of the recipe is locked unless it is excluded here.
func (p *Project) inputs() map[string]string {
	r := p.Recipe
	inputs := lo.OmitByKeys(r.file.values, []string{"advisories", "image.push", "image.insecure", "tarball.out"})
	for key, digest := range r.digests {
		inputs[key] += " " + digest
	}
	if r.Image != nil && r.Image.Out != "" && r.Image.Push != "" {
		inputs["image.push"] = r.Image.Push // an archive contains the image's name
	}

	// The VEX document has the date of the advisory list, and a part of the image's name.
	if len(r.fixes()) > 0 {
		inputs["advisories.date"] = p.Advisories.Date
	}
	if len(r.fixes()) > 0 && r.Image != nil {
		inputs["image.name"] = r.Image.shortName()
	}

	inputs["tool.version"] = p.Pipeline.Tool
	inputs["tool.patch"] = "sha256:" + p.Pipeline.Catalog.Digest()
	return inputs
}

var jarsInput = regexp.MustCompile(`^(kafka|mode|scala|profile|source|gradle|tool\..*|patches\[\d+\]\.file)$`)

// affects reports whether a product depends on the input with that key.
func affects(key, product string) bool {
	switch product {
	case jarsProduct:
		return jarsInput.MatchString(key)
	case imageProduct:
		return !strings.HasPrefix(key, "tarball.")
	default:
		return !strings.HasPrefix(key, "image.")
	}
}

// changedKeys returns the sorted keys whose values differ, including the keys that only one map has.
func changedKeys(before, after map[string]string) []string {
	keys := lo.Filter(lo.UniqKeys(before, after), func(key string, _ int) bool { return before[key] != after[key] })
	slices.Sort(keys)
	return keys
}

// checkFresh returns an [*Error] for each input that differs from an existing lock, and for each missing digest.
func (l Lock) checkFresh(r *Recipe, inputs map[string]string) error {
	var stale []error
	for _, key := range changedKeys(l.Inputs, inputs) {
		change := describeChange(l.Inputs[key], inputs[key])
		if _, inRecipe := r.file.values[key]; inRecipe {
			stale = append(stale, r.file.at(key, change))
		} else {
			stale = append(stale, l.file.at("inputs."+key, change))
		}
	}

	requireDigest := func(key string, needed bool) {
		if value := l.file.values[key]; needed && len(stale) == 0 && !digestPattern.MatchString(value) {
			stale = append(stale, l.file.at(key, fmt.Errorf("expected a SHA-256 digest, found %q", value)))
		}
	}
	requireDigest("jars.digest", true)
	requireDigest("image.digest", r.Image != nil)
	requireDigest("image.base", r.hasRemoteBase())
	requireDigest("tarball.digest", r.Tarball != nil)

	if len(stale) == 0 {
		return nil
	}
	return errkind.Invalid.Errorf("%w\n%s is stale; %s", errors.Join(stale...), l.file.name, updateHint)
}

func describeChange(locked, found string) error {
	return fmt.Errorf("found %s, but the lock has %s", cmp.Or(found, "nothing"), cmp.Or(locked, "nothing"))
}

// checkBuilt compares a product that was just built with its pins. With update, it still refuses other content under
// the same Maven coordinates, because published artifacts never change.
func (l Lock) checkBuilt(product string, locked, built Product, update bool) error {
	for _, url := range changedKeys(locked.Artifacts, built.Artifacts) {
		if locked.Artifacts[url] != "" && built.Artifacts[url] != "" {
			change := describeChange(locked.Artifacts[url], built.Artifacts[url])
			return l.file.at(product+".artifacts."+url, errkind.Integrity.Errorf("%w; find out who changed it", change))
		}
	}
	if update {
		return nil
	}

	var differences []error
	before := locked.pins()
	after := built.pins()
	for _, key := range changedKeys(before, after) {
		differences = append(differences, l.file.at(subkey(product, key), describeChange(before[key], after[key])))
	}
	if len(differences) == 0 {
		return nil
	}
	return errkind.Integrity.Errorf("%w\nNothing was published; %s", errors.Join(differences...), updateHint)
}

// pins returns what a rebuild must reproduce, by its key below the product.
func (p Product) pins() map[string]string {
	pins := map[string]string{"digest": p.Digest, "commit": p.Commit}
	for platform, digest := range p.Binaries {
		pins["binaries."+platform] = digest
	}
	return pins
}

func digestOf(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }

func fileDigest(name string) (string, error) {
	file, err := safefs.OpenFollowing(name)
	if err != nil {
		return "", err
	}
	defer file.Close()

	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return fmt.Sprintf("sha256:%x", sum.Sum(nil)), err
}

// hasDigest reports whether a file exists and has that digest.
func hasDigest(name, digest string) bool {
	found, err := fileDigest(name)
	return err == nil && found == digest
}
