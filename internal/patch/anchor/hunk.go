package anchor

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// hunk is a named region of a file in patches/:
//
//	// region HOOK[/PART]: REASON
//	code
//	// endregion
type hunk struct {
	name string
	why  string
	body string
	// first and last are the indexes of the two marker lines.
	first int
	last  int
}

const (
	regionStart = "// region"
	regionEnd   = "// endregion"
)

var regionHeader = regexp.MustCompile(`^// region ([a-z0-9]+(?:-[a-z0-9]+)*(?:/[a-z0-9.-]+)?): (\S.*)\n$`)

// parseHunks returns the regions of a file in order. Only comments may appear between them.
func parseHunks(file string, lines []string) ([]hunk, error) {
	isMarker := func(line string) bool {
		return strings.HasPrefix(line, regionStart) || strings.HasPrefix(line, regionEnd)
	}
	var hunks []hunk
	for i := 0; i < len(lines); i++ {
		if isCode(strings.TrimSpace(lines[i])) {
			return nil, fmt.Errorf("%s:%d: code outside a region would not be applied; move it into one", file, i+1)
		}
		if !isMarker(lines[i]) {
			continue
		}
		header := regionHeader.FindStringSubmatch(lines[i])
		if header == nil {
			return nil, fmt.Errorf("%s:%d: expected '// region HOOK[/PART]: REASON' with a lower-case name", file, i+1)
		}
		h := hunk{name: header[1], why: header[2], first: i}
		// If no marker follows, this is the header itself.
		h.last = i + 1 + slices.IndexFunc(lines[i+1:], isMarker)
		if !strings.HasPrefix(lines[h.last], regionEnd) {
			return nil, fmt.Errorf("%s:%d: region %s has no '%s'", file, i+1, h.name, regionEnd)
		}
		if indexOfHunk(hunks, h.name) >= 0 {
			return nil, fmt.Errorf("%s:%d: region %s is defined twice; add a /PART suffix", file, i+1, h.name)
		}
		h.body = strings.TrimSuffix(strings.Join(lines[h.first+1:h.last], ""), "\n")
		hunks = append(hunks, h)
		i = h.last
	}
	return hunks, nil
}

func indexOfHunk(hunks []hunk, name string) int {
	return slices.IndexFunc(hunks, func(h hunk) bool { return h.name == name })
}

// ReplaceHunk returns the text of a file in patches/ with new code in the named region. It fails if the text is
// malformed or has no such region; file is used in errors.
func ReplaceHunk(file string, text []byte, name, body string) ([]byte, error) {
	lines := SplitLines(text)
	hunks, err := parseHunks(file, lines)
	if err != nil {
		return nil, err
	}
	i := indexOfHunk(hunks, name)
	if i < 0 {
		return nil, fmt.Errorf("%s has no region %q", file, name)
	}
	lines = slices.Replace(lines, hunks[i].first+1, hunks[i].last, body+"\n")
	return []byte(strings.Join(lines, "")), nil
}

// PatchFile maps a path in upstream's tree to the file that holds our code for it. For example,
// "core/src/main/scala/kafka/cluster/Partition.scala" maps to "patches/core/Partition.scala".
func PatchFile(upstreamPath string) string {
	module, _, _ := strings.Cut(upstreamPath, "/")
	return path.Join("patches", module, path.Base(upstreamPath))
}

var packageClause = regexp.MustCompile(`(?m)^package (\w+(?:\.\w+)*)`)

// NewClassPath is the inverse of [PatchFile] for a class that the patch adds. It takes the directory from the
// package clause in text, and fails if there is none.
func NewClassPath(file string, text []byte) (string, error) {
	parts := strings.Split(file, "/")
	if len(parts) != 3 {
		return "", fmt.Errorf("%s: expected patches/MODULE/FILE", file)
	}
	clause := packageClause.FindSubmatch(text)
	if clause == nil {
		return "", fmt.Errorf("%s: no file in anchors/ refers to it, and a new class needs a package clause", file)
	}
	language := strings.TrimPrefix(path.Ext(file), ".")
	dir := strings.ReplaceAll(string(clause[1]), ".", "/")
	return path.Join(parts[1], "src/main", language, dir, parts[2]), nil
}
