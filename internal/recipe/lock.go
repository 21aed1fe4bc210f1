package recipe

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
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
	"observer-patch/internal/textutil"
)

const (
	lockHeader = "# Written by 'observer-patch release'. Commit this file, and change it only with --update.\n"
	updateHint = "if the change is intended, add --update to the command, and commit the lock"
)

// Lock is the content of observer-patch.lock. It records the inputs and outputs of a [Recipe]. Digests have the form
// sha256:HEX.
//
// A lock is untrusted. It influences only the digest of the base image, the creation time of the image, and the choice
// among the installed JDKs. All other values are only compared with what this machine has built, so tampering with them
// can make a release fail, but cannot change its content.
type Lock struct {
	// Inputs holds the inputs that are known without network access: the tool's version, and each recipe value that
	// affects an output. A file path is followed by the file's digest.
	Inputs map[string]string `yaml:"inputs"`
	// Signed records that an earlier release was signed, so that a later run without --sign can be refused.
	Signed  bool    `yaml:"signed,omitempty"`
	Image   Product `yaml:"image,omitempty"`
	Tarball Product `yaml:"tarball,omitempty"`
	Jars    Product `yaml:"jars"`

	// file is nil if there is no lock yet.
	file *document
}

// Product pins one output, and the inputs that were resolved for it.
type Product struct {
	// Digest is the digest of the image's index, of the tarball, or of the jars' SHA256SUMS file.
	Digest string `yaml:"digest,omitempty"`
	// Base is the digest of a base image in a registry.
	Base string `yaml:"base,omitempty"`
	// JDK is the version and vendor of the compiler. Commit is set if the sources came from git.
	JDK    string `yaml:"jdk,omitempty"`
	Commit string `yaml:"commit,omitempty"`
	// Binaries maps each platform to the digest of observerctl in the image, or to "none" if no binary was available.
	Binaries map[string]string `json:",omitempty" yaml:"binaries,omitempty"`
	// Artifacts maps the package URLs of sources, compilers and libraries from Maven to their digests.
	Artifacts map[string]string `json:",omitempty" yaml:"artifacts,omitempty"`
	// Obsolete lists the keys of the library rules that are unnecessary, because the base is already new enough.
	Obsolete []string `json:",omitempty" yaml:"obsolete,omitempty"`
}

var digestPattern = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

// ReadLock parses a lock file. It returns an empty lock if the file is missing, and an [*Error] if it is malformed.
func ReadLock(file string) (Lock, error) {
	text, err := safefs.ReadFollowing(file, maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return Lock{}, nil
	}
	if err != nil {
		return Lock{}, err
	}

	var lock Lock
	if lock.file, err = decode(file, text, &lock); err != nil {
		return Lock{}, fmt.Errorf("%w\nThe lock is damaged. Restore it, or delete it to create a new lock", err)
	}
	return lock, nil
}

func (l Lock) format() ([]byte, error) {
	text, err := yaml.Marshal(l)
	return append([]byte(lockHeader), text...), err
}

// write writes the lock to the given file, unless that file is already up to date. It reports whether it wrote the
// file.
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

// inputs returns the value of [Lock.Inputs]. Every recipe key is included, unless it is explicitly excluded here.
func (p *Project) inputs() map[string]string {
	r := p.Recipe
	unlocked := []string{"advisories", "image.insecure", "tarball.out"}
	inputs := lo.PickBy(r.file.values, func(key, _ string) bool {
		return !slices.Contains(unlocked, key) && !strings.HasPrefix(key, "accept[") &&
			!strings.HasPrefix(key, "image.push")
	})
	for key, digest := range r.digests {
		inputs[key] += " " + digest
	}

	// If backports fix CVEs, the outputs include a VEX document that lists these fixes for vulnerability scanners. It
	// contains the date of the advisory list and part of the image's name, so these are inputs too.
	if len(r.fixes()) > 0 {
		inputs["advisories.date"] = p.Advisories.Date
	}
	if len(r.fixes()) > 0 && r.Image != nil {
		inputs["image.name"] = strings.Join(r.Image.shortNames(), ",")
	}

	inputs["tool.version"] = p.Pipeline.Tool
	inputs["tool.patch"] = "sha256:" + p.Pipeline.Catalog.Digest()
	return inputs
}

// changedKeys returns the sorted keys whose values differ, including the keys that only one map has.
func changedKeys(before, after map[string]string) []string {
	all := lo.Union(lo.Keys(before), lo.Keys(after))
	keys := lo.Filter(all, func(key string, _ int) bool { return before[key] != after[key] })
	slices.Sort(keys)
	return keys
}

// checkFresh returns an [*Error] for each input that differs from an existing lock, and for each missing digest.
func (l Lock) checkFresh(r *Recipe, inputs map[string]string) error {
	var stale []error
	for _, key := range lo.Without(changedKeys(l.Inputs, inputs), epochVariable) { // see releaseRun.pinCreationTime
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
	locked = textutil.Sanitize(locked)
	return fmt.Errorf("found %s, but the lock has %s", cmp.Or(found, "nothing"), cmp.Or(locked, "nothing"))
}

func digestOf(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }

func fileDigest(name string) (string, error) {
	digest, _, err := safefs.Digest(name)
	return "sha256:" + digest, err
}

// hasDigest reports whether the named file exists and has the given digest.
func hasDigest(name, digest string) bool {
	found, err := fileDigest(name)
	return err == nil && found == digest
}
