package image

import (
	"archive/tar"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/samber/lo"

	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/deploy/tartree"
	"observer-patch/internal/errkind"
	"observer-patch/internal/safefs"
)

// additionsLabel holds the [Additions] of an image as JSON. An image without any lacks the label.
const additionsLabel = "observer-patch.additions"

// Additions are the files and the variables that the user has added to an image.
type Additions struct {
	// Files maps absolute paths to hex SHA-256 digests.
	Files map[string]string `json:"files,omitempty"`
	Env   map[string]string `json:"env,omitempty"`
}

// File is a file to add to an image.
type File struct {
	// Path is its absolute path in the image.
	Path       string
	SHA256     string
	Executable bool

	content []byte
}

const maxFileBytes = 256 << 20

// ReadFile reads a local file that is to be added at a path. Its errors are [errkind.Invalid].
func ReadFile(to, from string) (File, error) {
	failf := func(format string, args ...any) (File, error) { return File{}, errkind.Invalid.Errorf(format, args...) }
	switch {
	case !path.IsAbs(to) || path.Clean(to) != to || to == "/" || !isText(to):
		return failf("%q: expected the absolute path of a file in the image, such as /etc/kafka/jmx.yaml", to)
	case strings.Contains(to, "/"+tartree.WhiteoutPrefix):
		return failf("%s: in an image, a name that begins with %s deletes a file; choose another", to, tartree.WhiteoutPrefix)
	case libs.IsJar(to):
		return failf("%s is a jar, which must be checked and listed as a library; use add-libraries or --add-library", to)
	}

	content, err := safefs.ReadFollowing(from, maxFileBytes)
	if err != nil {
		return failf("%w; expected a file of at most %d MiB", err, maxFileBytes>>20)
	}
	info, err := os.Stat(from)
	if err != nil {
		return failf("%w", err)
	}
	digest := fmt.Sprintf("%x", sha256.Sum256(content))
	return File{Path: to, SHA256: digest, Executable: info.Mode()&0o100 != 0, content: content}, nil
}

func isText(s string) bool { return utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl) }

var variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// CheckVariable returns an [errkind.Invalid] error unless an image can have this environment variable.
func CheckVariable(name, value string) error {
	if !variableName.MatchString(name) {
		return errkind.Invalid.Errorf("variable %q: expected letters, digits and underscores, such as KAFKA_OPTS", name)
	}
	if !utf8.ValidString(value) || strings.ContainsRune(value, 0) {
		return errkind.Invalid.Errorf("variable %s: expected text in UTF-8", name)
	}
	return nil
}

func (s Spec) additions() Additions {
	files := map[string]string{}
	for _, f := range s.Files {
		files[f.Path] = f.SHA256
	}
	return Additions{Env: s.Env, Files: files}
}

// label adds additionsLabel to labels, unless there are no additions.
func (a Additions) label(labels map[string]string) error {
	text, err := json.Marshal(a)
	if len(a.Files)+len(a.Env) > 0 {
		labels[additionsLabel] = string(text)
	}
	return err
}

// withEnv returns env with the given variables in the place of any that have the same name.
func withEnv(env []string, variables map[string]string) []string {
	env = slices.DeleteFunc(slices.Clone(env), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return lo.HasKey(variables, name)
	})
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		env = append(env, name+"="+variables[name])
	}
	return env
}

// addFiles adds the user's files to top. They must stay out of the directories of jars, where a broker would load them.
func (s Spec) addFiles(top layerBuilder, jarDirs []string) error {
	for _, f := range s.Files {
		name := top.base.Resolve(f.Path)
		isFile := func(name string) bool {
			header := cmp.Or(top.all[name].header, top.base[name])
			return header != nil && header.Typeflag != tar.TypeDir
		}
		parents := tartree.Parents(name)
		_, isWritten := top.all[name]
		switch {
		case len(lo.Intersect(parents, jarDirs)) > 0 || libs.IsJar(name):
			return refusef("cannot add %s, because a broker would load it as a jar; choose another directory", f.Path)
		case isWritten:
			return refusef("cannot add %s, because this build already writes /%s; choose another path", f.Path, name)
		case top.base[name] != nil && !isFile(name):
			return refusef("cannot add %s, because it is a directory in the base; append the name of the file", f.Path)
		case slices.ContainsFunc(parents, isFile):
			return refusef("cannot add %s, because a part of that path is a file; choose another path", f.Path)
		}

		header := tar.Header{Typeflag: tar.TypeReg, Mode: 0o644, ModTime: fixedModTime}
		if f.Executable {
			header.Mode = 0o755
		}
		if replaced := top.base[name]; replaced != nil { // a start script may have to rewrite it
			header.Uid, header.Gid, header.Mode = replaced.Uid, replaced.Gid, header.Mode|replaced.Mode&0o111
		}
		top.add(name, header, f.content)
	}
	return nil
}

// checkAdditions returns the additions that an image declares. It is an [errkind.Integrity] error if it has others.
func checkAdditions(files *tartree.Stack, config v1.Config) (declared Additions, err error) {
	if err := json.Unmarshal([]byte(cmp.Or(config.Labels[additionsLabel], "{}")), &declared); err != nil {
		return declared, errkind.Integrity.Errorf("its label %s is damaged: %w", additionsLabel, err)
	}
	for _, name := range slices.Sorted(maps.Keys(declared.Files)) {
		sum, resolved := sha256.New(), files.Tree.Resolve(name)
		if header := files.Tree[resolved]; header != nil && header.Typeflag == tar.TypeReg {
			_, err = io.Copy(sum, files.Open(resolved))
		}
		if err != nil || files.Tree[resolved] == nil || fmt.Sprintf("%x", sum.Sum(nil)) != declared.Files[name] {
			return declared, cmp.Or(err, errkind.Integrity.Errorf("%q is not the file that was added to the image", name))
		}
	}
	expected := withEnv(config.Env, declared.Env)
	if !slices.Equal(slices.Sorted(slices.Values(config.Env)), slices.Sorted(slices.Values(expected))) {
		return declared, errkind.Integrity.Errorf("one of the variables %q has changed since it was added to the image",
			slices.Sorted(maps.Keys(declared.Env)))
	}
	return declared, nil
}
