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

	"github.com/samber/lo"

	"observer-patch/internal/textutil"
)

// FullDir holds what the full profile adds to the default one in patches/, or replaces. Both have the same layout.
const FullDir = "patches/full"

// These files divide the two profiles into layers.
const (
	SeriesFile     = "patches/series.yaml"
	FullSeriesFile = FullDir + "/series.yaml"
)

// Layer groups the hooks (changes to Kafka's files) and new classes of one feature. Each layer can be exported as one
// commit.
type Layer struct {
	// Name consists of lower-case words and hyphens. It becomes a part of a file name.
	Name string `yaml:"name"`
	// Subject is the first line of the commit message, and Message is the rest.
	Subject string `yaml:"subject"`
	Message string `yaml:"message"`
	// Classes are new classes, without package and extension. Hooks are hook IDs, without /PART.
	Classes []string `yaml:"classes"`
	Hooks   []string `yaml:"hooks"`

	// file is SeriesFile or FullSeriesFile.
	file string
}

func (l Layer) has(h Hook) bool {
	return h.isFull == (l.file == FullSeriesFile) && (slices.Contains(l.Hooks, h.ID) || slices.Contains(l.Classes, h.ID))
}

// readLayers returns the default profile's layers, followed by the full profile's. It skips a missing file.
func readLayers(fsys fs.FS) (layers []Layer, err error) {
	for _, file := range []string{SeriesFile, FullSeriesFile} {
		text, err := fs.ReadFile(fsys, file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		var series struct {
			Layers []Layer `yaml:"layers"`
		}
		if err == nil {
			err = textutil.DecodeYAML(text, &series)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		for _, layer := range series.Layers {
			layer.file = file
			layers = append(layers, layer)
		}
	}
	return layers, nil
}

// Prefix returns a catalog with only the first n layers.
func (c *Catalog) Prefix(n int) *Catalog {
	prefix := *c
	prefix.omitted = c.layers[n:]
	return &prefix
}

// Minimal returns a catalog of only the default profile.
func (c *Catalog) Minimal() *Catalog {
	minimal := *c
	minimal.isMinimal = true
	return &minimal
}

// ClassName returns the name of the class in a source file: "Partition" for "kafka/cluster/Partition.scala".
func ClassName(file string) string { return strings.TrimSuffix(path.Base(file), path.Ext(file)) }

// Layers returns the layers in order. It fails unless every hook and every new class, for any Kafka version, is in
// exactly one layer. The error joins all problems.
//
// [ReadCatalog] does not check this, because layers do not affect the jars: a maintainer can import and build a new
// hook before deciding where it belongs.
func (c *Catalog) Layers() ([]Layer, error) {
	if len(c.layers) == 0 {
		return nil, fmt.Errorf("%s is missing; docs/maintain/anchors.md describes how it lists the layers", SeriesFile)
	}

	var r reader
	for i, layer := range c.layers {
		r.checkLayer(layer, c.layers[:i])
	}
	for _, file := range []string{SeriesFile, FullSeriesFile} {
		layers := lo.Filter(c.layers, func(l Layer, _ int) bool { return l.file == file })
		belongs := func(h Hook) bool { return h.isFull == (file == FullSeriesFile) }
		r.checkMembers(file, layers, "hook", c.hookIDs(belongs), func(l Layer) []string { return l.Hooks })
		r.checkMembers(file, layers, "class", c.classNames(belongs), func(l Layer) []string { return l.Classes })
	}
	if err := errors.Join(r.errs...); err != nil {
		return nil, err
	}
	return c.layers, nil
}

func (c *Catalog) hookIDs(selects func(Hook) bool) map[string]bool {
	return idsOf(slices.Concat(lo.Values(c.hooks)...), selects)
}

func (c *Catalog) classNames(selects func(Hook) bool) map[string]bool {
	return idsOf(lo.Values(c.classes), selects)
}

func idsOf(hooks []Hook, selects func(Hook) bool) map[string]bool {
	ids := map[string]bool{}
	for _, hook := range hooks {
		if hook.Place.Op != Import && slices.ContainsFunc(hook.versions(), selects) {
			ids[hook.ID] = true
		}
	}
	return ids
}

var (
	layerName = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)
	// startOfDiff matches the lines at which git-am(1) ends a commit message.
	startOfDiff = regexp.MustCompile(`(?m)^(---|diff -|Index: ).*`)
)

func (r *reader) checkLayer(layer Layer, earlier []Layer) {
	pos := fmt.Sprintf("%s: layer %q", layer.file, layer.Name)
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
func (r *reader) checkMembers(
	file string, layers []Layer, kind string, known map[string]bool, membersOf func(Layer) []string,
) {
	layerOf := map[string]string{}
	for _, layer := range layers {
		for _, member := range membersOf(layer) {
			if !known[member] {
				r.errorf(file, "layer %s lists the unknown %s %s; correct or remove it", layer.Name, kind, member)
			}
			if first, listed := layerOf[member]; listed {
				r.errorf(file, "%s %s is in layer %s and again in %s; list it once", kind, member, first, layer.Name)
			}
			layerOf[member] = layer.Name
		}
	}

	for _, member := range slices.Sorted(maps.Keys(known)) {
		if _, listed := layerOf[member]; !listed {
			r.errorf(file, "%s %s is in no layer; add it to one", kind, member)
		}
	}
}
