package anchor

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/textutil"
)

// SeriesFile is the file of the catalog that divides the patch into layers.
const SeriesFile = "patches/series.yaml"

// Layer groups the hooks (changes to Kafka's files) and new classes of one feature. Each layer can be exported as one
// commit. The minimal profile of the patch consists of the first few layers, and the full profile of all layers.
type Layer struct {
	// Name consists of lower-case words and hyphens. It becomes a part of a file name.
	Name string `yaml:"name"`
	// Subject is the first line of the commit message, and Message is the rest.
	Subject string `yaml:"subject"`
	Message string `yaml:"message"`
	// Classes are new classes, without package and extension. Hooks are hook IDs, without /PART.
	Classes []string `yaml:"classes"`
	Hooks   []string `yaml:"hooks"`
}

func (l Layer) members() []string { return slices.Concat(l.Classes, l.Hooks) }

// series is the content of [SeriesFile].
type series struct {
	// Minimal is the name of the last layer of the minimal profile.
	Minimal string  `yaml:"minimal"`
	Layers  []Layer `yaml:"layers"`
}

// readSeries returns the zero series if there is no [SeriesFile].
func readSeries(fsys fs.FS) (series, error) {
	var s series
	text, err := fs.ReadFile(fsys, SeriesFile)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	if err := textutil.DecodeYAML(text, &s); err != nil {
		return s, fmt.Errorf("%s: %w", SeriesFile, err)
	}
	return s, nil
}

// minimalLength returns the number of layers in the minimal profile, or 0 if its last layer is unknown.
func (s series) minimalLength() int {
	return 1 + slices.IndexFunc(s.Layers, func(l Layer) bool { return l.Name == s.Minimal })
}

// Prefix returns a catalog with only the first n layers. The hunks and classes of later layers are omitted, or replaced
// by their simpler versions in patches/stand-ins.
func (c *Catalog) Prefix(n int) *Catalog {
	prefix := *c
	for _, layer := range c.series.Layers[n:] {
		prefix.omitted = slices.Concat(prefix.omitted, layer.members())
	}
	return &prefix
}

// Minimal returns a catalog with the layers of the minimal profile, and with the hooks that are in no layer yet.
func (c *Catalog) Minimal() *Catalog { return c.Prefix(c.series.minimalLength()) }

// ClassName returns the name of the class in a source file: "Partition" for "kafka/cluster/Partition.scala".
func ClassName(file string) string { return strings.TrimSuffix(path.Base(file), path.Ext(file)) }

// Layers returns the layers in order. It fails unless every hook and every new class, for any Kafka version, is in
// exactly one layer. The error joins all problems.
//
// [ReadCatalog] does not check this, because layers do not affect the full profile: a maintainer can import and build a
// new hook before deciding where it belongs.
func (c *Catalog) Layers() ([]Layer, error) {
	series := c.series
	if len(series.Layers) == 0 {
		return nil, fmt.Errorf("%s is missing; docs/maintain/anchors.md describes how it lists the layers", SeriesFile)
	}

	var r reader
	if series.minimalLength() == 0 {
		r.errorf(SeriesFile, "minimal: %q: expected the name of the last layer of the minimal profile", series.Minimal)
	}
	for i, layer := range series.Layers {
		r.checkLayer(layer, series.Layers[:i])
	}
	r.checkMembers(series.Layers, "hook", c.hookIDs(), func(l Layer) []string { return l.Hooks })
	r.checkMembers(series.Layers, "class", c.classNames(), func(l Layer) []string { return l.Classes })
	if err := errors.Join(r.errs...); err != nil {
		return nil, err
	}
	return series.Layers, nil
}

func (c *Catalog) hookIDs() map[string]bool {
	ids := map[string]bool{}
	for _, hooks := range c.hooks {
		for _, hook := range hooks {
			if hook.Place.Op != Import {
				ids[hook.ID] = true
			}
		}
	}
	return ids
}

func (c *Catalog) classNames() map[string]bool {
	names := map[string]bool{}
	for file := range c.classes {
		names[ClassName(file)] = true
	}
	return names
}

var (
	layerName = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)
	// startOfDiff matches the lines at which git-am(1) ends a commit message.
	startOfDiff = regexp.MustCompile(`(?m)^(---|diff -|Index: ).*`)
)

func (r *reader) checkLayer(layer Layer, earlier []Layer) {
	pos := fmt.Sprintf("%s: layer %q", SeriesFile, layer.Name)
	if !layerName.MatchString(layer.Name) {
		r.errorf(pos, "expected a name of lower-case words and hyphens")
	}
	if slices.ContainsFunc(earlier, func(other Layer) bool { return other.Name == layer.Name }) {
		r.errorf(pos, "an earlier layer has the same name; rename one of them")
	}

	if strings.TrimSpace(layer.Subject) == "" || strings.ContainsAny(layer.Subject, "\r\n") {
		r.errorf(pos, "subject %q: expected one line", layer.Subject)
	}
	if strings.TrimSpace(layer.Message) == "" {
		r.errorf(pos, "the message is empty; say what the layer changes, and why")
	}
	if line := startOfDiff.FindString(layer.Message); line != "" {
		r.errorf(pos, "git am would end the message at the line %q; indent or reword that line", line)
	}
}

// checkMembers checks that the layers list each known hook or class once, and nothing else.
func (r *reader) checkMembers(layers []Layer, kind string, known map[string]bool, membersOf func(Layer) []string) {
	layerOf := map[string]string{}
	for _, layer := range layers {
		for _, member := range membersOf(layer) {
			if !known[member] {
				r.errorf(SeriesFile, "layer %s lists the unknown %s %s; correct or remove it", layer.Name, kind, member)
			}
			if first, listed := layerOf[member]; listed {
				r.errorf(SeriesFile, "%s %s is in layer %s and again in %s; list it once", kind, member, first, layer.Name)
			}
			layerOf[member] = layer.Name
		}
	}

	for _, member := range slices.Sorted(maps.Keys(known)) {
		if _, listed := layerOf[member]; !listed {
			r.errorf(SeriesFile, "%s %s is in no layer; add it to one", kind, member)
		}
	}
}
