package host

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/proof"
)

// ErrPatched is wrapped by errors that report a patched jar where a stock jar is required.
var ErrPatched = errors.New("is already patched")

// CheckCompatible verifies that home contains exactly the stock (unpatched) jars that b was built for. It returns the
// changes that Install would make, and the names of the jars that a broker loads. A mismatch is an [errkind.Refused]
// error. It changes nothing, and ignores ownership and running brokers.
//
// The directory home is a temporary copy from an image or archive, so error messages show the path origin instead of
// its libs directory.
func CheckCompatible(home, origin string, b *bundle.Bundle) (jars []Jar, classPath []string, err error) {
	h, err := openAndScan(home)
	if err != nil {
		return nil, nil, err
	}
	defer h.Close()

	set, err := loadInstallSet(b)
	if err != nil {
		return nil, nil, err
	}

	jars, err = h.planInstall(set, slog.New(slog.DiscardHandler))
	if err != nil && !errors.Is(err, ErrPatched) {
		err = errkind.Of(err).Errorf("%s", strings.ReplaceAll(err.Error(), h.Libs, origin))
	}

	for _, f := range h.files {
		if !f.directory {
			classPath = append(classPath, f.name)
		}
	}
	return jars, classPath, err
}

func (h *Home) planInstall(set *installSet, log *slog.Logger) ([]Jar, error) {
	var jars []Jar
	problems := []error{h.checkOtherBundles(set)}
	for _, f := range h.files {
		if f.readErr != nil && !set.has(f.name) {
			problems = append(problems, refusef("cannot list the classes of %s (%w), but a JVM may still load them; "+
				"move it out of that directory", h.path(f.name), f.readErr))
		}
	}

	for i := range set.jars {
		j, err := h.planJar(set, &set.jars[i], log)
		jars = append(jars, j)
		problems = append(problems, err)
	}
	return jars, errors.Join(problems...)
}

// checkOtherBundles refuses patched jars that are not in set, such as the jars of a bundle with an extra patch.
func (h *Home) checkOtherBundles(set *installSet) error {
	var problems []error
	for _, f := range h.files {
		if f.patch != nil && !set.has(f.name) {
			problems = append(problems, refusef("%s %w (%s), and is not part of this bundle; restore the stock jar",
				h.path(f.name), ErrPatched, f.patch))
		}
	}
	return errors.Join(problems...)
}

func (h *Home) planJar(set *installSet, j *bundleJar, log *slog.Logger) (Jar, error) {
	name := h.path(j.name)
	providers := h.filesWith(j.classes()...)
	for _, f := range providers {
		if f.patch != nil {
			return Jar{}, refusef("%s %w (%s), but not by 'observer-patch install'; restore the stock jar first",
				h.path(f.name), ErrPatched, f.patch)
		}
	}

	f := h.file(j.name)
	switch {
	case f != nil && f.readErr != nil:
		return Jar{}, refusef("%s is damaged (%w); restore it from the Kafka tarball", name, f.readErr)
	case len(providers) > 1:
		return Jar{}, refusef("%s has %d files with the classes of %s: %s; class path order decides which one is loaded. "+
			"Move all but the stock jar out of that directory: bin/kafka-run-class.sh loads every file there, "+
			"regardless of extension", h.Libs, len(providers), j.name, fileNames(providers))
	case f == nil && len(providers) == 1:
		return Jar{}, refusef("the bundle is for Kafka %s and replaces %s; found %s in %s%s",
			set.release, j.name, providers[0].name, h.Libs, h.explainVendor())
	case f == nil || len(providers) == 0:
		return Jar{}, refusef("the bundle is for Kafka %s and replaces %s; found no such jar in %s",
			set.release, j.name, h.Libs)
	case f.link:
		return Jar{}, refusef("%s is a symbolic link%s; replace the link with a copy of the jar", name, linkTarget(name))
	}

	sum, err := h.digest(j.name)
	if err != nil {
		return Jar{}, err
	}

	if sum != j.stock {
		if err := h.compareContent(j, log); err != nil {
			return Jar{}, err
		}
	}
	return Jar{Name: j.name, Action: "would be installed", Before: sum, After: j.sha256}, nil
}

// CheckInstalled verifies that home has byte-identical copies of b's jars and that no other file shadows their
// classes. A mismatch is an [errkind.Integrity] error.
func CheckInstalled(home string, b *bundle.Bundle) error {
	h, err := openAndScan(home)
	if err != nil {
		return err
	}
	defer h.Close()
	return h.checkInstalled(b)
}

func (h *Home) checkInstalled(b *bundle.Bundle) error {
	set, err := loadInstallSet(b)
	if err != nil {
		return err
	}

	problems := []error{h.checkOtherBundles(set)}
	for _, f := range h.files {
		if f.readErr != nil {
			problems = append(problems, fmt.Errorf("cannot list the classes of %s: %w", h.path(f.name), f.readErr))
		}
	}

	for _, j := range set.jars {
		name := h.path(j.name)
		switch sum, err := h.digest(j.name); {
		case errors.Is(err, fs.ErrNotExist):
			problems = append(problems, fmt.Errorf("there is no %s", name))
		case err != nil:
			problems = append(problems, err)
		case sum != j.sha256:
			problems = append(problems,
				fmt.Errorf("%s is not the jar of this bundle: expected SHA-256 %s, found %s", name, j.sha256, sum))
		}

		for _, f := range h.filesWith(j.classes()...) {
			if f.name != j.name {
				problems = append(problems, fmt.Errorf("%s also contains classes of %s, and may shadow them",
					h.path(f.name), j.name))
			}
		}
	}
	return errkind.Integrity.Wrap(errors.Join(problems...))
}

// compareContent checks an installed jar whose file digest differs from the stock jar's digest. It succeeds if both
// jars have equivalent entries, as separate builds of the same sources do; see [jar.EntryDigest].
func (h *Home) compareContent(j *bundleJar, log *slog.Logger) error {
	name := h.path(j.name)
	var present map[string]string
	err := h.openJar(j.name, func(opened *jar.Jar) (err error) {
		present, err = jar.EntryDigests(opened)
		return err
	})
	if err != nil {
		return refusef("%s is damaged (%w); restore it from the Kafka tarball", name, err)
	}

	patched, err := jar.EntryDigests(j.opened)
	if err != nil {
		return errkind.Integrity.Wrap(err)
	}

	problems := diffEntries(present, patched, j.entries)
	if len(problems) > 0 {
		return refusef("%s is not the stock jar: %s", name, summarize(problems))
	}

	log.Info("accepting another build of the stock jar", "jar", name)
	return nil
}

// SameContent reports whether two files are builds of the same jar; see [jar.EntryDigest]. An invalid jar is a
// [jar.FormatError].
func SameContent(file, otherFile string) (bool, error) {
	one, err := jar.Open(file)
	if err != nil {
		return false, err
	}
	defer one.Close()

	other, err := jar.Open(otherFile)
	if err != nil {
		return false, err
	}
	defer other.Close()

	if !slices.Equal(jar.Files(one), jar.Files(other)) { // avoids parsing the classes of unrelated jars
		return false, nil
	}

	digests, err := jar.EntryDigests(one)
	otherDigests, otherErr := jar.EntryDigests(other)
	if err := errors.Join(err, otherErr); err != nil {
		return false, err
	}
	return maps.Equal(digests, otherDigests), nil
}

// diffEntries returns the sorted differences between the entry digests in present and those of the stock jar. The
// bundle does not contain the stock jar, so its digests are reconstructed from the patched jar and the list of changed
// entries. Entry order, timestamps and compression are ignored.
func diffEntries(present, patched map[string]string, entries proof.Entries) (problems []string) {
	stock := maps.Clone(patched)
	for _, c := range entries.Added {
		delete(stock, c.Entry)
	}

	for _, c := range slices.Concat(entries.Replaced, entries.Removed) {
		stock[c.Entry] = c.ReleaseDigest
	}

	comparison := jar.Compare(stock, present)
	for what, names := range map[string][]string{
		"is missing":                     comparison.Removed,
		"is not in the published jar":    comparison.Added,
		"differs from the published jar": comparison.Replaced,
	} {
		for _, name := range names {
			problems = append(problems, name+" "+what)
		}
	}

	slices.Sort(problems)
	return problems
}

// summarize joins the first few items for an error message.
func summarize(list []string) string {
	const limit = 5
	if len(list) <= limit {
		return strings.Join(list, "; ")
	}
	return fmt.Sprintf("%s; and %d more", strings.Join(list[:limit], "; "), len(list)-limit)
}
