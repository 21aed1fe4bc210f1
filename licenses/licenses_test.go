package licenses

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/golden"
)

const introduction = `observer-patch and observerctl contain some or all of the following software, without changes.
'go version -m PROGRAM' lists the modules in a program, and their versions.
To get the source code of a module, run 'go mod download PATH@VERSION'.
`

var (
	licenseName = regexp.MustCompile(`(?i)^(licen[cs]e|copying)`)
	noticeName  = regexp.MustCompile(`(?i)^(notice|patents)`)
)

// A package cannot embed the files of its parent directory.
func TestCopiesAreCurrent(t *testing.T) {
	for _, name := range []string{"LICENSE", "NOTICE"} {
		golden.Assert(t, name, readText(t, "..", name))
	}
}

func TestThirdPartyLicensesAreCurrent(t *testing.T) {
	modules := linkedModules(t)
	// Go has the same license files as its x repositories. The files in GOROOT vary by installation.
	require.Contains(t, modules, "golang.org/x/sys")
	modules["The Go standard library and runtime"] = modules["golang.org/x/sys"]

	// Each distinct text appears once, below the headings of all modules that use it.
	var texts []string
	headings := map[string]string{}
	for _, module := range slices.Sorted(maps.Keys(modules)) {
		files := licenseFiles(t, modules[module])
		require.True(t, slices.ContainsFunc(files, licenseName.MatchString),
			"%s has no license file; replace it with a module that has one", module)
		for _, file := range files {
			text := strings.Trim(readText(t, modules[module], file), "\n")
			if headings[text] == "" {
				texts = append(texts, text)
			}
			headings[text] += heading + module + ": " + file + "\n"
		}
	}

	document := introduction
	for _, text := range texts {
		document += "\n" + headings[text] + "\n" + text + "\n"
	}
	golden.Assert(t, "THIRD_PARTY_LICENSES", document)
}

// linkedModules maps each module that the programs link, on any released platform, to its directory.
func linkedModules(t *testing.T) map[string]string {
	var release struct{ Builds []struct{ Targets []string } }
	config := []byte(readText(t, "..", ".goreleaser.yaml"))
	require.NoError(t, yaml.UnmarshalWithOptions(config, &release, yaml.AllowDuplicateMapKey()))
	// Go's test cache does not see what 'go list' reads, so the test opens go.mod and our packages itself.
	readText(t, "..", "go.mod")

	modules := map[string]string{}
	for _, target := range release.Builds[0].Targets {
		system, architecture, _ := strings.Cut(target, "_")
		list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-json=Dir,Module", "../cmd/...")
		list.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+system, "GOARCH="+architecture)
		list.Stderr = t.Output()
		out, err := list.Output()
		require.NoError(t, err)

		for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
			var p struct {
				Dir    string
				Module struct {
					Path, Dir string
					Main      bool
				}
			}
			require.NoError(t, decoder.Decode(&p))
			if p.Module.Main {
				_, err := os.ReadDir(p.Dir)
				require.NoError(t, err)
			} else if p.Module.Path != "" {
				modules[p.Module.Path] = p.Module.Dir
			}
		}
	}
	return modules
}

// licenseFiles returns the relative paths of the licenses and notices below dir.
func licenseFiles(t *testing.T, dir string) (files []string) {
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && d.Name() == "testdata":
			return fs.SkipDir
		case d.IsDir(), path.Ext(file) == ".go":
		case licenseName.MatchString(d.Name()), noticeName.MatchString(d.Name()):
			files = append(files, file)
		}
		return nil
	}))
	return files
}

// readText returns the content of a file with the line endings that git would give it.
func readText(t *testing.T, dir, name string) string {
	text, err := os.ReadFile(path.Join(dir, name))
	require.NoError(t, err)
	return strings.ReplaceAll(string(text), "\r\n", "\n")
}
