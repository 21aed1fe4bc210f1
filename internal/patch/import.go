package patch

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
)

// importer converts a maintainer's edits of a patched Kafka source tree back into the patch definition: the code
// (hunks) in patches/, and the patterns that locate it (anchors) in anchors/. Package [anchor] defines these terms.
type importer struct {
	plan     *Plan
	upstream fs.FS
	data     fs.FS
	catalog  *anchor.Catalog
	editor   *anchor.Editor
	hooks    []*knownHook
	// supported lists the supported versions, oldest first.
	supported []versions.Release
	// files lists the upstream files that the edited tree changes. classes maps the path of each added source file to its
	// content.
	files   []*editedFile
	classes map[string][]byte
}

// knownHook is a hook of the catalog that applies to the target.
type knownHook struct {
	anchor.Hook
	path string
	// match is nil if the anchor does not match.
	match *anchor.Match
	found bool
}

// Import returns the files in anchors/ and patches/ that must change for the patch to produce the edited tree. data
// holds the current catalog.
//
// The plan may have mismatches. If the maintainer moved such a hunk, it gets a new anchor that applies from this Kafka
// version up to the next supported version. An edit that cannot be expressed as a hook is an error, which includes the
// line number.
func (p *Plan) Import(upstream, edited, data fs.FS, supported []versions.Release) (Tree, error) {
	if p.Target.Profile == versions.Minimal {
		return Tree{}, errkind.Invalid.Errorf("only a tree of the full profile can be imported; omit --profile here, " +
			"and write the tree with 'apply --partial'. The minimal profile uses the same anchors")
	}

	catalog, err := anchor.ReadCatalog(data)
	if err != nil {
		return Tree{}, err
	}

	im := &importer{
		plan:      p,
		supported: supported,
		upstream:  upstream,
		data:      data,
		catalog:   catalog,
		editor:    anchor.NewEditor(data, catalog),
		classes:   map[string][]byte{},
	}

	if err := im.readTree(edited); err != nil {
		return Tree{}, err
	}
	if err := im.identifyBlocks(); err != nil {
		return Tree{}, err
	}

	for _, f := range im.files {
		if err := im.importFile(f); err != nil {
			return Tree{}, err
		}
	}

	files, err := im.editor.Files()
	if err != nil {
		return Tree{}, err
	}
	if err := im.importClasses(files); err != nil {
		return Tree{}, err
	}

	var out Tree
	for _, name := range slices.Sorted(maps.Keys(files)) {
		out.Files = append(out.Files, File{Path: name, After: files[name]})
	}

	if err := im.requireReproduced(out); err != nil {
		return Tree{}, err
	}
	return out, nil
}

// readTree compares the edited tree with upstream's, and sets im.files and im.classes.
func (im *importer) readTree(edited fs.FS) error {
	err := walkFiles(im.upstream, func(name string) error {
		// Report a missing file only if its module is present, because a tree from Maven contains only some modules.
		if anchor.IsMainSource(name) && !exists(edited, name) && exists(edited, sourceRoot(name)) {
			return fmt.Errorf("%s is missing; the patch cannot delete upstream's files", name)
		}
		return nil
	})
	if err != nil {
		return err
	}

	return walkFiles(edited, func(name string) error {
		src, err := fs.ReadFile(im.upstream, name)
		isNew := errors.Is(err, fs.ErrNotExist)
		isByproduct := isNew && !anchor.IsMainSource(name) && !isHandwritten(name)
		if name == suppressions || isByproduct {
			return nil // ignore files that this tool, a build or an editor generated
		}
		if err != nil && !isNew {
			return err
		}

		text, err := fs.ReadFile(edited, name)
		isUnchanged := !isNew && bytes.Equal(src, text)
		if err != nil || isUnchanged {
			return err
		}
		if crlf := []byte("\r\n"); bytes.Contains(text, crlf) && !bytes.Contains(src, crlf) {
			return fmt.Errorf("%s has CRLF line ends, but upstream and the patch use LF; convert it, for example "+
				"with dos2unix", name)
		}
		if err := requireResolved(name, anchor.SplitLines(text)); err != nil {
			return err
		}

		switch {
		case !anchor.IsMainSource(name):
			return fmt.Errorf("%s is new or differs from upstream's; only Java and Scala in src/main can be patched", name)
		case isNew && !exists(im.upstream, sourceRoot(name)):
			return fmt.Errorf("%s: upstream's sources lack %s; pass the same --source or --dir as to 'apply'",
				name, sourceRoot(name))
		case isNew:
			im.classes[name] = text
			return nil
		}

		f := splitImports(name, src, text)
		im.files = append(im.files, f)
		return f.findBlocks(im.plan.Matches)
	})
}

// handwritten matches the source, resource and test directories. incidental matches the files that this tool, editors
// and patch(1) create in them.
var (
	handwritten = regexp.MustCompile(`/src/(main|test)/`)
	incidental  = regexp.MustCompile(`/META-INF/[^/]*observer-patch[^/]*$|/[.#][^/]*$|(~|\.(orig|rej|bak|iml|class))$`)
)

// isHandwritten reports whether a maintainer probably wrote a new file. An import must not drop such a file silently.
func isHandwritten(name string) bool {
	return handwritten.MatchString(name) && !incidental.MatchString(name)
}

func walkFiles(tree fs.FS, visit func(name string) error) error {
	return fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && d.Name() == ".git" {
			return fs.SkipDir
		}
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		return visit(name)
	})
}

func exists(tree fs.FS, name string) bool {
	_, err := fs.Stat(tree, name)
	return err == nil
}

func sourceRoot(name string) string {
	module, _, _ := strings.Cut(name, "/src/main/")
	return module + "/src/main"
}

// identifyBlocks pairs every hook with its block in the edited files, using the reason or hunk name in the block's
// comment.
func (im *importer) identifyBlocks() error {
	for _, f := range im.catalog.For(im.plan.Target) {
		for _, hook := range f.Hooks {
			if hook.Place.Op == anchor.Import {
				continue
			}
			known := &knownHook{Hook: hook, path: f.Path}
			if i := slices.IndexFunc(im.plan.Matches, func(m anchor.Match) bool { return m.Pos == hook.Pos }); i >= 0 {
				known.match = &im.plan.Matches[i]
			}
			im.hooks = append(im.hooks, known)
		}
	}

	blocks := lo.FlatMap(im.files, func(f *editedFile, _ int) []*block { return f.blocks })
	// Several hooks may have the same reason. To pair them correctly, match the blocks that are at their anchors first,
	// then the blocks in the hook's file, and finally blocks anywhere.
	for _, isNear := range []func(*block, *knownHook) bool{
		func(b *block, h *knownHook) bool { return b.isAt(h.match) },
		func(b *block, h *knownHook) bool { return b.file.path == h.path },
		func(*block, *knownHook) bool { return true },
	} {
		for _, h := range im.hooks {
			for _, b := range blocks {
				name, _ := b.named()
				bothUnpaired := !h.found && b.hook == nil
				labelMatches := b.label == h.Why || name == h.Hunk
				if bothUnpaired && labelMatches && isNear(b, h) {
					b.hook = h
					h.found = true
				}
			}
		}
	}

	for _, b := range blocks {
		if name, _ := b.named(); b.hook == nil && name == "" {
			return b.errorf("this comment matches no remaining hunk; for a new hunk or reason, write '%sHOOK[/PART]: REASON'",
				anchor.Mark)
		}
	}

	for _, h := range im.hooks {
		if !h.found {
			return fmt.Errorf("%s: the tree lacks hunk %s and its comment; restore it or, if this Kafka version does not "+
				"need it, narrow its 'releases' or delete it at %s", h.path, h.Hunk, h.Pos)
		}
	}
	return nil
}

func (im *importer) importFile(f *editedFile) error {
	if len(f.blocks) == 0 {
		hadHooks := slices.ContainsFunc(im.hooks, func(h *knownHook) bool { return h.path == f.path })
		if !hadHooks && len(f.imports) > 0 {
			return fmt.Errorf("%s adds %q, but has no hunk; remove it, or add the hunk that needs it",
				f.path, f.imports[0])
		}
		return nil // the hunks moved to another file, and only their imports remain
	}

	for _, b := range f.blocks {
		known := b.hook
		if known != nil && b.replaces && known.Place.Op != anchor.Replace && b.text() == known.PlaceIn(im.plan.Target).Body {
			return b.errorf("hunk %s only adds code, but Kafka's line %q is missing here; restore that line",
				known.Hunk, anchor.Excerpt(strings.TrimSpace(f.upstream[b.at])))
		}
	}

	for _, statement := range f.imports {
		name := strings.TrimSuffix(strings.TrimPrefix(statement, "import "), ";")
		if err := im.editor.AddImport(f.path, name); err != nil {
			return err
		}
	}

	for i, b := range f.blocks {
		if err := im.importBlock(b, f.blocks[:i], f.blocks[i+1:]); err != nil {
			return err
		}
	}
	return nil
}

// importBlock updates the hunk and the anchor of a block, given the blocks above and below it in its file.
func (im *importer) importBlock(b *block, above, below []*block) error {
	file := b.file.path
	name, why := b.named()
	known := b.hook
	hook := anchor.Hook{Hunk: name}
	if known != nil {
		hook = known.Hook
	}
	hook.Why = why
	if b.keepsAnchor() {
		hook.Place.Body = im.storedBody(b, hook, known.match.Fragment)
		if hook.Why == known.Why && hook.Place.Body == known.Place.Body {
			return nil // do not overwrite an edit made at another location of the same hunk
		}
		return im.editor.PutHunk(file, hook)
	}

	place, err := im.derivePlace(b, hook, above, below)
	if err != nil {
		return err
	}
	place.Body = im.storedBody(b, hook, place.Fragment)
	hook.Place = place
	ahead := ""
	if next := b.neighbor(below); next != nil {
		ahead = next.hook.Pos
	}
	version := im.plan.Target.Release.Version
	repaired, _ := hook.Split(version, im.supported)
	// An anchor that was derived from an unsupported version must not affect the supported ones.
	isSupported := im.plan.Target.Release.Status != versions.Untested
	if known == nil {
		if !isSupported {
			hook = repaired
		}
		return im.addHook(b, hook, ahead)
	}

	_, rest := known.Split(version, im.supported)
	movesInAllVersions := known.match != nil && isSupported
	if known.path == file && (movesInAllVersions || rest == nil) {
		return cmp.Or(im.editor.PutHunk(file, hook), im.editor.Update(file, hook))
	}
	if rest == nil {
		return b.errorf("no other version uses the anchor of hunk %s at %s; delete that anchor and its hunk, and write "+
			"'%s%s: REASON' here", known.Hunk, known.Pos, anchor.Mark, known.Hunk)
	}

	// Upstream's code has changed in this version. Keep the old anchor for the other versions, and add a new one.
	if err := im.editor.Update(known.path, *rest); err != nil {
		return err
	}
	hook = repaired
	switch {
	case known.path != file:
		return im.addHook(b, hook, ahead)
	case hook.Why == known.Why && hook.Place.Body == known.Place.Body:
		return im.editor.Add(file, hook, ahead)
	}
	hook.Hunk = anchor.HunkSince(hook.Hunk, version)
	return im.addHook(b, hook, ahead)
}

// addHook adds an anchor and its hunk. The hunk may already exist if it is used at several locations that all moved to
// this file.
func (im *importer) addHook(b *block, hook anchor.Hook, ahead string) error {
	file := b.file.path
	taken, err := im.editor.HasHunk(file, hook.Hunk)
	if err != nil {
		return err
	}

	sharesHunk := func(other *block) bool {
		return other.index < b.index && other.label == b.label && !other.keepsAnchor()
	}

	if taken && !slices.ContainsFunc(b.file.blocks, sharesHunk) {
		return b.errorf("%s already has a hunk %s; name this one '%sHOOK/PART: REASON'",
			anchor.PatchFile(file), hook.Hunk, anchor.Mark)
	}
	return cmp.Or(im.editor.PutHunk(file, hook), im.editor.Add(file, hook, ahead))
}

// keepsAnchor reports whether the existing anchor still describes the block: the block has the anchor's position and
// indentation and, if it is a replacement, changes only the anchor's fragment.
func (b *block) keepsAnchor() bool {
	if b.hook == nil || !b.isAt(b.hook.match) || b.indent != b.hook.match.Indent {
		return false
	}
	if !b.replaces {
		return true
	}
	_, ok := b.replacementOf(b.hook.match.Fragment)
	return ok
}

// storedBody returns the code of a block as it is stored in patches/. Replaced text becomes [anchor.Placeholder], and
// the substitutions for older Kafka versions are reversed.
func (im *importer) storedBody(b *block, hook anchor.Hook, fragment string) string {
	older := hook.Older.For(im.plan.Target.Release.Version)
	body := b.text()
	if b.replaces {
		body, _ = b.replacementOf(fragment)
	}
	if anchor.Fill(older.Apply(hook.Place.Body), fragment) == body {
		return hook.Place.Body
	}
	if b.replaces {
		body = withPlaceholder(body, fragment)
	}
	return older.Undo(hook.Place.Body, body)
}

// neighbor returns the first of blocks that is inserted between the same two lines as b and keeps its anchor, or nil.
func (b *block) neighbor(blocks []*block) *block {
	for _, other := range blocks {
		bothInsert := !b.replaces && !other.replaces
		if bothInsert && other.at == b.at && other.keepsAnchor() {
			return other
		}
	}
	return nil
}

// derivePlace returns the shortest anchor that puts a hunk where the block is.
func (im *importer) derivePlace(b *block, hook anchor.Hook, above, below []*block) (anchor.Place, error) {
	var candidates []anchor.Place
	derive := func(line int, op anchor.Op, fragments ...string) {
		if place, ok := anchor.Derive(b.file.src, line, op); ok {
			place.Braces = b.file.isBraced(b.index)
			for _, place.Fragment = range fragments {
				candidates = append(candidates, place)
			}
		}
	}

	// At one insertion point, [Apply] writes After hunks ahead of Before hunks. The block's neighbors therefore limit
	// which operation keeps the block in its position.
	hasOp := func(other *block, op anchor.Op) bool { return other != nil && other.hook.match.Op == op }
	if b.replaces {
		// Try the hook's previous fragment first, so that a hunk whose code is unchanged keeps its stored text.
		derive(b.at+1, anchor.Replace, append([]string{hook.PlaceIn(im.plan.Target).Fragment}, b.fragments()...)...)
	} else {
		if !hasOp(b.neighbor(below), anchor.After) {
			derive(b.at+1, anchor.Before, "")
		}
		isBefore := func(other *block) bool { return hasOp(b.neighbor([]*block{other}), anchor.Before) }
		if !slices.ContainsFunc(above, isBefore) {
			derive(b.at, anchor.After, "")
		}
		slices.SortStableFunc(candidates, func(a, b anchor.Place) int {
			return cmp.Or(len(a.Anchor)-len(b.Anchor), len(a.Anchor.String())-len(b.Anchor.String()))
		})
	}

	for _, place := range candidates {
		place.Body = b.text()
		fits := true
		if b.replaces {
			place.Body, fits = b.replacementOf(place.Fragment)
		}
		matches, _ := anchor.Locate(b.file.path, b.file.src, []anchor.Hook{{Place: place}}, im.plan.Target)
		matchesOnlyHere := fits && len(matches) == 1 && b.isAt(&matches[0])
		if matchesOnlyHere && matches[0].Indent == b.indent {
			return place, nil
		}
	}

	return anchor.Place{}, b.errorf("found no unique anchor; put the hunk directly above or below a distinctive line " +
		"of Kafka's code that the hunk does not repeat, and indent its comment like that line. If that line is in a " +
		"body without braces, put braces on lines of their own around the statement and its hunks, below the comment")
}

// importClasses adds the new and edited classes to files, under their paths in patches/.
func (im *importer) importClasses(files map[string][]byte) error {
	known := map[string]anchor.FileHooks{}
	for _, f := range im.catalog.For(im.plan.Target) {
		if f.New != nil && im.classes[f.Path] == nil {
			return fmt.Errorf("%s is missing; to remove the class, delete %s", f.Path, f.Source)
		}
		known[f.Path] = f
	}

	for _, name := range slices.Sorted(maps.Keys(im.classes)) {
		text := im.classes[name]
		file := cmp.Or(known[name].Source, anchor.PatchFile(name))
		if want, _ := anchor.NewClassPath(file, text); want != name {
			return fmt.Errorf("%s: the package clause does not match the directory; correct one of them", name)
		}

		old, err := fs.ReadFile(im.data, file)
		owner, _ := anchor.NewClassPath(file, old)
		hasOtherClass := err == nil && owner != name
		if hasOtherClass || files[file] != nil {
			return fmt.Errorf("%s: %s already belongs to another class; rename the new one", name, file)
		}
		if stored := known[name].Older.Undo(string(old), string(text)); stored != string(old) {
			files[file] = []byte(stored)
		}
	}
	return nil
}
