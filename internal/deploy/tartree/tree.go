// Package tartree reads tar archives and image layers into a file tree, and resolves paths and links in that tree. It
// refuses archives that different tools could unpack differently, so the tree always matches the files that a broker
// would see.
package tartree

import (
	"archive/tar"
	"maps"
	"path"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
)

// Tree maps clean paths without a leading slash to their headers. Directories need not have an entry.
type Tree map[string]*tar.Header

// These limits apply to [Tree.Files]. Links to directories can form cycles, or multiply a subtree exponentially.
const (
	maxDirectoryLinks = 256
	maxFiles          = 200_000
)

// Files returns the regular files below dir, following links. It maps each path relative to dir to the entry that
// holds the content. Dangling links are omitted; a cycle is an [errkind.Refused] error, and each link must pass
// [Tree.CheckVisible].
func (t Tree) Files(dir string) (map[string]string, error) {
	names := slices.Sorted(maps.Keys(t))
	files := map[string]string{}
	type directory struct {
		relative string
		source   string
	}

	queue := []directory{{relative: "", source: t.Resolve(dir)}}
	for n := 0; n < len(queue); n++ {
		if err := t.CheckVisible(path.Join(dir, queue[n].relative)); err != nil {
			return nil, err
		}

		prefix := strings.TrimPrefix(queue[n].source+"/", "/")
		first, _ := slices.BinarySearch(names, prefix)
		for _, name := range names[first:] {
			rest, ok := strings.CutPrefix(name, prefix)
			if !ok {
				break
			}

			relative := path.Join(queue[n].relative, rest)
			source := t.Resolve(name)
			if h := t[source]; h != nil && h.Typeflag == tar.TypeReg && !isKernelDir(source) {
				files[relative] = source
			} else if t[name].Typeflag == tar.TypeSymlink {
				queue = append(queue, directory{relative: relative, source: source})
			}
		}

		if len(queue) > maxDirectoryLinks || len(files) > maxFiles {
			return nil, errkind.Refused.Errorf("%s has a link cycle, or more than %d files or %d links to directories; "+
				"remove them", dir, maxFiles, maxDirectoryLinks)
		}
	}
	return files, nil
}

// Glob returns the sorted entries below dir that match a pattern of [path.Match]. Links are resolved, except for the
// last element of each result.
func (t Tree) Glob(dir, pattern string) []string {
	matches := map[string]bool{dir: true}
	for element := range strings.SplitSeq(pattern, "/") {
		dirs := map[string]bool{}
		for match := range matches {
			dirs[t.Resolve(match)] = true
		}

		clear(matches)
		for name := range t {
			parent := ""
			for _, entry := range append(Parents(name), name) {
				if dirs[parent] && entry != "." && hasName(entry, element) {
					matches[entry] = true
				}
				parent = entry
			}
		}
	}
	return slices.Sorted(maps.Keys(matches))
}

func hasName(entry, pattern string) bool {
	matches, _ := path.Match(pattern, path.Base(entry)) // a malformed pattern matches nothing
	return matches
}

// streams lists the special files to which images commonly link their log files. Links to them are harmless.
var streams = []string{"/dev/null", "/dev/stdout", "/dev/stderr", "/proc/1/fd/1", "/proc/1/fd/2"}

// CheckVisible returns an [errkind.Integrity] error if name resolves into /proc, /sys or /dev. The content of such a
// path is determined at run time, so it cannot be checked.
func (t Tree) CheckVisible(name string) error {
	top, _, _ := strings.Cut(t.Resolve(name), "/")
	isStream := t[name] != nil && t[name].Typeflag == tar.TypeSymlink && slices.Contains(streams, t[name].Linkname)
	if isKernelDir(top) && !isStream {
		return errkind.Integrity.Errorf("%q points into /%s, so it could resolve to any file; remove it", name, top)
	}
	return nil
}

// isKernelDir reports whether a container runtime mounts a virtual file system at name. Links in these file systems,
// such as /proc/self/root, can point to any file.
func isKernelDir(name string) bool { return name == "proc" || name == "sys" || name == "dev" }

// Resolve follows the hard and symbolic links in name, and returns the resulting path, or "" for the root. As in Linux,
// ".." after a link refers to the parent of the link's target. Resolve stops at a link cycle, and when a link points
// into /proc, /sys or /dev.
func (t Tree) Resolve(name string) string {
	const maxLinks = 40 // Linux's MAXSYMLINKS

	resolved := ""
	links := 0
	for rest := strings.Split(name, "/"); len(rest) > 0; {
		next := path.Join("/", resolved, rest[0])[1:]
		rest = rest[1:]
		if links > 0 && isKernelDir(next) {
			return next
		}

		h := t[next]
		switch {
		case h != nil && h.Typeflag == tar.TypeLink:
			resolved = clean(h.Linkname)
		case h == nil || h.Typeflag != tar.TypeSymlink:
			resolved = next
		case links == maxLinks:
			return next
		default:
			links++
			rest = append(strings.Split(h.Linkname, "/"), rest...)
			if path.IsAbs(h.Linkname) {
				resolved = ""
			}
		}
	}
	return resolved
}

// Symlinks returns a tree with only the symbolic links, in which a hard link resolves to itself.
func (t Tree) Symlinks() Tree {
	links := maps.Clone(t)
	maps.DeleteFunc(links, func(_ string, h *tar.Header) bool { return h.Typeflag != tar.TypeSymlink })
	return links
}

// Parents returns the ancestors of name, outermost first.
func Parents(name string) []string {
	var out []string
	for i, c := range name {
		if c == '/' {
			out = append(out, name[:i])
		}
	}
	return out
}
