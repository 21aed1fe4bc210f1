package anchor

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
)

// standInDir holds the stand-ins, in the same layout as patches/. A stand-in is a simplified version of a hunk or class
// that belongs to a later [Layer] of the patch, but that earlier layers need in order to compile. It is used when the
// later layer is omitted, and has the same name and anchor as the full version.
const standInDir = "patches/stand-ins"

// readStandIns attaches each stand-in to its hook or class. A stand-in for something that does not exist is an error.
func (c *Catalog) readStandIns(fsys fs.FS) error {
	return fs.WalkDir(fsys, standInDir, func(name string, _ fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || !isSource(name) {
			return err
		}

		text, err := fs.ReadFile(fsys, name)
		if err != nil {
			return err
		}
		return c.addStandIns(name, text)
	})
}

func (c *Catalog) addStandIns(file string, text []byte) error {
	replacedBy := path.Join("patches", strings.TrimPrefix(file, standInDir))
	for upstreamPath, class := range c.classes {
		if PatchFile(upstreamPath) == replacedBy {
			standIn := class
			standIn.Place.Body = string(text)
			class.standIn = &standIn
			c.classes[upstreamPath] = class
			return nil
		}
	}

	hunks, err := parseHunks(file, SplitLines(text))
	if err != nil {
		return err
	}
	for _, code := range hunks {
		pos := Position{File: file, Line: code.first + 1}
		hooks := c.hooksWithHunk(replacedBy, code.name)
		if len(hooks) == 0 {
			return fmt.Errorf("%s: %s has no hunk %s; rename, move or delete its stand-in", pos, replacedBy, code.name)
		}

		for _, hook := range hooks {
			standIn := *hook
			standIn.Why = code.why
			standIn.Place.Body = code.body
			standIn.HunkPos = pos
			hook.standIn = &standIn
		}
	}
	return nil
}

// hooksWithHunk returns the hooks that use the named hunk of a file in patches/.
func (c *Catalog) hooksWithHunk(file, name string) []*Hook {
	var found []*Hook
	for _, hooks := range c.hooks {
		for i, hook := range hooks {
			if hook.HunkPos.File == file && hook.Hunk == name {
				found = append(found, &hooks[i])
			}
		}
	}
	return found
}
