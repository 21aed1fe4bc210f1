package versions

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"
	"github.com/goccy/go-yaml"
	"github.com/samber/lo"

	"observer-patch/internal/textutil"
)

// Matrix is the content of versions.yaml, which lists the supported Kafka versions, oldest first.
type Matrix struct {
	// Libraries maps GROUP:ARTIFACT to the versions that are in a tarball of Kafka, but on no class path from Maven.
	Libraries map[string][]string `yaml:"libraries"`
	Releases  []Release           `yaml:"releases"`
}

// LibraryJars returns the jars of [Matrix.Libraries], sorted.
func (m *Matrix) LibraryJars() (jars []Coordinates) {
	for _, name := range slices.Sorted(maps.Keys(m.Libraries)) {
		group, artifact, _ := strings.Cut(name, ":")
		for _, version := range m.Libraries[name] {
			jars = append(jars, Coordinates{Group: group, Artifact: artifact, Version: version, Extension: "jar"})
		}
	}
	return jars
}

// ReadMatrix parses versions.yaml. It rejects unknown or missing fields and duplicate or unsorted versions; errors
// include name and the line number.
func ReadMatrix(data []byte, name string) (*Matrix, error) {
	var m Matrix
	if err := textutil.DecodeYAML(data, &m); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(m.Releases) == 0 {
		return nil, fmt.Errorf("%s: no releases; expected a list 'releases'", name)
	}

	for i, r := range m.Releases {
		err := r.check()
		if err == nil && i > 0 && !m.Releases[i-1].Version.LessThan(r.Version) {
			err = fmt.Errorf("%s comes after %s: expected every version once, the oldest first", r, m.Releases[i-1])
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", name, entryLine(data, i), err)
		}
	}
	return &m, nil
}

// entryLine returns the line number of releases[i], or 0 if it is not found.
func entryLine(data []byte, i int) int {
	path, err := yaml.PathString(fmt.Sprintf("$.releases[%d]", i))
	if err != nil {
		return 0
	}
	node, err := path.ReadNode(bytes.NewReader(data))
	if err != nil || node == nil {
		return 0
	}
	return node.GetToken().Position.Line
}

func (r Release) check() error {
	if r.Version == nil {
		return errors.New("there is no version")
	}
	if text := r.Version.Original(); text != r.Version.String() {
		return fmt.Errorf("version %q: expected three numbers such as 4.1.0", text)
	}

	err := cmp.Or(
		checkList("modes", r.Modes, []Mode{Both, ZK, KRaft}),
		checkList("scala", r.Scala, []string{"2.13", "2.12"}),
		checkList("sources", r.Sources, []string{"maven", "git"}))
	switch {
	case err != nil:
	case r.Tag == "":
		err = errors.New("there is no tag")
	case r.ClassRelease != 8 && r.ClassRelease != 17:
		err = fmt.Errorf("class-release %d: expected 8 or 17", r.ClassRelease)
	case r.Status == "":
		err = errors.New("there is no status")
	}
	if err != nil {
		return fmt.Errorf("%s: %w", r, err)
	}
	return nil
}

// Entry returns r as a list item for versions.yaml, with the status "supported".
func (r Release) Entry() (string, error) {
	r.Status = "supported"
	text, err := yaml.Marshal([]Release{r})
	return string(text), err
}

// AddEntry inserts entry into the text of versions.yaml in version order, preserving comments.
func AddEntry(text []byte, v *semver.Version, entry string) []byte {
	var out []byte
	for line := range bytes.Lines(text) {
		if other, found := bytes.CutPrefix(line, []byte("- version: ")); found && entry != "" {
			if o, err := semver.NewVersion(string(bytes.TrimSpace(other))); err == nil && o.GreaterThan(v) {
				out = append(out, entry...)
				entry = ""
			}
		}
		out = append(out, line...)
	}
	return append(out, entry...)
}

func checkList[T ~string](what string, have, valid []T) error {
	if len(have) == 0 {
		return fmt.Errorf("no %s; expected some of %s", what, join(valid))
	}

	for i, h := range have {
		if !slices.Contains(valid, h) {
			return fmt.Errorf("%s: %q is none of %s", what, h, join(valid))
		}
		if slices.Contains(have[:i], h) {
			return fmt.Errorf("%s: %q is listed twice", what, h)
		}
	}
	return nil
}

func join[T ~string](list []T) string {
	return strings.Join(lo.Map(list, func(v T, _ int) string { return string(v) }), ", ")
}
