package anchor

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/upstream/versions"
)

// hunk is a piece of code that the patch adds to a Kafka source file. It is a named region of a file in patches/:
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

// HunkName is the regular expression for HOOK[/PART]. It has no groups.
const HunkName = `[a-z0-9]+(?:-[a-z0-9]+)*(?:/[a-z0-9.-]+)?`

var regionHeader = regexp.MustCompile(`^// region (` + HunkName + `): (\S.*)\n$`)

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
		// If no marker follows, IndexFunc returns -1, so h.last is the header itself and the next check fails.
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

// PutHunk sets the reason and the code of the named region in text, which is the content of a file in patches/, and
// returns the new content. It appends the region if necessary. It fails if text is malformed. file is used only in
// errors.
func PutHunk(file string, text []byte, name, why, body string) ([]byte, error) {
	lines := SplitLines(text)
	hunks, err := parseHunks(file, lines)
	if err != nil {
		return nil, err
	}

	region := fmt.Sprintf("%s %s: %s\n%s\n", regionStart, name, why, body)
	if i := indexOfHunk(hunks, name); i >= 0 {
		lines = slices.Replace(lines, hunks[i].first, hunks[i].last, region)
	} else {
		lines = append(lines, "\n", region, regionEnd+"\n")
	}
	return []byte(strings.Join(lines, "")), nil
}

// IsMainSource reports whether a path in upstream's tree is a Java or Scala file that is compiled into a jar.
func IsMainSource(name string) bool { return strings.Contains(name, "/src/main/") && isSource(name) }

// moduleOf returns the directory of the module of a path in upstream's tree, such as "core" or "storage/api".
func moduleOf(upstreamPath string) string {
	module, _, found := strings.Cut(upstreamPath, "/src/main/")
	if !found {
		module, _, _ = strings.Cut(upstreamPath, "/")
	}
	return module
}

// PatchFile maps a path in upstream's tree to the file that holds the default profile's code for it. For example,
// "core/src/main/scala/kafka/cluster/Partition.scala" maps to "patches/core/Partition.scala".
func PatchFile(upstreamPath string) string { return profileFile(upstreamPath, false) }

func profileFile(upstreamPath string, isFull bool) string {
	dir := "patches"
	if isFull {
		dir = FullDir
	}
	return path.Join(dir, moduleOf(upstreamPath), path.Base(upstreamPath))
}

var packageClause = regexp.MustCompile(`(?m)^package (\w+(?:\.\w+)*)`)

// NewClassPath is the inverse of [PatchFile] for a class that the patch adds. It takes the directory from the
// package clause in text, and fails if there is none.
func NewClassPath(file string, text []byte) (string, error) {
	module, found := strings.CutPrefix(path.Dir(file), "patches/")
	module = strings.TrimPrefix(module, path.Base(FullDir)+"/")
	known := versions.ModuleAt(module)
	isUnknownSubdirectory := strings.Contains(module, "/") && known.Dir == ""
	if !found || isUnknownSubdirectory {
		return "", fmt.Errorf("%s: expected patches/MODULE/FILE", file)
	}

	clause := packageClause.FindSubmatch(text)
	if clause == nil {
		return "", fmt.Errorf("%s: no file in anchors/ refers to it, and a new class needs a package clause", file)
	}

	language := strings.TrimPrefix(path.Ext(file), ".")
	if language == "scala" && known.Dir != "" && !known.Scala {
		return "", fmt.Errorf("%s: upstream's build compiles no Scala in module %s; write the class in Java", file, module)
	}

	dir := strings.ReplaceAll(string(clause[1]), ".", "/")
	return path.Join(module, "src/main", language, dir, path.Base(file)), nil
}
