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

// ErrPatched is in the error of a jar that is patched, where a stock jar has to be.
var ErrPatched = errors.New("is patched already")

// CheckCompatible checks that a Kafka home has exactly the stock jars that a bundle was made for, and returns what Install would do.
// What does not fit is exit code 5. It changes nothing, and does not care who owns the home or runs from it.
func CheckCompatible(home string, b *bundle.Bundle) ([]Jar, error) {
	h, err := Open(home)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	d, err := readDist(b)
	if err != nil {
		return nil, err
	}
	if err := h.scan(); err != nil {
		return nil, err
	}
	return h.fit(d, slog.New(slog.DiscardHandler))
}

func (h *Home) fit(d *dist, log *slog.Logger) ([]Jar, error) {
	var jars []Jar
	var problems []error
	for _, f := range h.files {
		ours := slices.ContainsFunc(d.jars, func(j distJar) bool { return j.name == f.name })
		if f.damaged != nil && !ours {
			problems = append(problems, refused("cannot see which classes %s has (%w), and a JVM may use them; move it out of that directory", h.path(inLibs(f.name)), f.damaged))
		}
	}
	for i := range d.jars {
		j, err := h.fitJar(d, &d.jars[i], log)
		jars, problems = append(jars, j), append(problems, err)
	}
	return jars, errors.Join(problems...)
}

func (h *Home) fitJar(d *dist, j *distJar, log *slog.Logger) (Jar, error) {
	name := h.path(inLibs(j.name))
	same := h.filesWith(j.classes()...)
	for _, f := range same {
		if f.patch != nil {
			return Jar{}, refused("%s %w (%s), but 'observer-patch install' did not do it; put the stock jar there first", h.path(inLibs(f.name)), ErrPatched, f.patch)
		}
	}
	f := h.file(j.name)
	switch {
	case f != nil && f.damaged != nil:
		return Jar{}, refused("%s is damaged (%w); take it from the release's archive", name, f.damaged)
	case len(same) > 1:
		return Jar{}, refused("%s has %d files with the classes of %s: %s; which one a JVM uses is unpredictable. Move all but the stock jar out of that directory: bin/kafka-run-class.sh takes every file there, whatever its name ends with", h.Libs, len(same), j.name, fileNames(same))
	case f == nil && len(same) == 1:
		return Jar{}, refused("the bundle is for Kafka %s and replaces %s; found %s in %s", d.release, j.name, same[0].name, h.Libs)
	case f == nil || len(same) == 0:
		return Jar{}, refused("the bundle is for Kafka %s and replaces %s; found no such jar in %s", d.release, j.name, h.Libs)
	case f.link:
		return Jar{}, refused("%s is a symbolic link; put the jar itself there", name)
	}
	sum, err := h.digest(inLibs(j.name))
	if err != nil {
		return Jar{}, err
	}
	if sum != j.stock {
		if err := h.compare(j, log); err != nil {
			return Jar{}, err
		}
	}
	return Jar{Name: j.name, Action: "would be installed", Was: sum, Is: j.sha256}, nil
}

// CheckInstalled checks that a Kafka home has the jars of a bundle, byte for byte, and that no other file there has their
// classes: a JVM could take those. What it finds is an error of exit code 4.
func CheckInstalled(home string, b *bundle.Bundle) error {
	h, err := Open(home)
	if err != nil {
		return err
	}
	defer h.Close()
	d, err := readDist(b)
	if err == nil {
		err = h.scan()
	}
	if err != nil {
		return err
	}
	var problems []error
	for _, f := range h.files {
		if f.damaged != nil {
			problems = append(problems, fmt.Errorf("cannot see which classes %s has: %w", h.path(inLibs(f.name)), f.damaged))
		}
	}
	for _, j := range d.jars {
		name := h.path(inLibs(j.name))
		switch sum, err := h.digest(inLibs(j.name)); {
		case errors.Is(err, fs.ErrNotExist):
			problems = append(problems, fmt.Errorf("there is no %s", name))
		case err != nil:
			problems = append(problems, err)
		case sum != j.sha256:
			problems = append(problems, fmt.Errorf("%s is not the jar of this bundle; 'observer-patch doctor %s' says what it is", name, home))
		}
		for _, f := range h.filesWith(j.classes()...) {
			if f.name != j.name {
				problems = append(problems, fmt.Errorf("%s also has classes of %s, and a JVM could take those", h.path(inLibs(f.name)), j.name))
			}
		}
	}
	return errkind.Integrity.Wrap(errors.Join(problems...))
}

// compare compares a jar that is not the published one, byte for byte, with it by content.
func (h *Home) compare(j *distJar, log *slog.Logger) error {
	name := h.path(inLibs(j.name))
	if j.entries == nil {
		return refused("%s is not the published jar byte for byte, and this bundle has no proof that says what else may be there; build one without --no-proof", name)
	}
	var present map[string]string
	err := h.openJar(inLibs(j.name), func(opened *jar.Jar) (err error) {
		present, err = entrySums(opened)
		return err
	})
	if err != nil {
		return refused("%s is damaged (%w); take it from the release's archive", name, err)
	}
	problems := differences(present, j.sums, j.entries)
	if len(problems) > 0 {
		return refused("%s is not the stock jar: %s", name, some(problems))
	}
	log.Info("the jar has the content of the published one, packed differently", "jar", name)
	return nil
}

// differences compares the entries of a jar with those of the stock jar, which are known from the patched one and the proof.
// Order, times and compression do not matter. It returns the differences, sorted.
func differences(present, patched map[string]string, e *proof.Entries) (problems []string) {
	stock := maps.Clone(patched)
	for _, c := range e.Added {
		delete(stock, c.Entry)
	}
	for _, c := range slices.Concat(e.Replaced, e.Removed) {
		stock[c.Entry] = c.ReleaseSHA256
	}
	d := jar.Compare(stock, present)
	for what, names := range map[string][]string{"is missing": d.Removed, "is there, which the release lacks": d.Added, "has other content than the release's": d.Replaced} {
		for _, name := range names {
			problems = append(problems, name+" "+what)
		}
	}
	slices.Sort(problems)
	return problems
}

// some shortens a list for an error message.
func some(list []string) string {
	const most = 5
	if len(list) <= most {
		return strings.Join(list, "; ")
	}
	return fmt.Sprintf("%s; and %d more", strings.Join(list[:most], "; "), len(list)-most)
}
