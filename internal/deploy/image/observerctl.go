package image

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"debug/buildinfo"
	"debug/elf"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"observer-patch/licenses"
)

// binaryPath is the location of observerctl in the image, on the default PATH.
const binaryPath = "usr/local/bin/observerctl"

// licensesDir is the location of observerctl's licenses in the image.
const licensesDir = "usr/share/licenses/observerctl"

// addObserverctl adds observerctl and its licenses to the layer, and returns an error if the binary is missing. For a
// platform that observerctl does not support, such as s390x, it only warns.
func (s Spec) addObserverctl(top layerBuilder, report *PlatformImage) error {
	if s.ObserverctlDir == "" {
		return nil
	}

	platform := withoutVariant(report.Platform)
	if _, supported := machines[platform]; !supported {
		report.Warnings = append(report.Warnings,
			"there is no observerctl binary for this platform; select only the platforms that you need")
		return nil
	}

	file := FindObserverctl(s.ObserverctlDir, platform)
	if file == "" {
		return refusef("cannot add observerctl to the image, because there is no static %s in %s.\n"+
			"Download it from the release, or build it in a clone with 'make binary-%s' or with\n"+
			"  CGO_ENABLED=0 GOOS=linux GOARCH=%[3]s go build -o bin/%[1]s ./cmd/observerctl",
			binaryName(platform), s.ObserverctlDir, path.Base(platform))
	}

	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}

	if info, err := buildinfo.Read(bytes.NewReader(content)); err != nil {
		report.warnf("cannot check that /%s covers the libraries in %s: %v", licensesDir, file, err)
	} else if err := checkLicenses(file, info.Deps); err != nil {
		return err
	}
	for name, text := range licenses.Files() {
		header := tar.Header{Typeflag: tar.TypeReg, Mode: 0o644, ModTime: fixedModTime}
		top.add(path.Join(top.base.Resolve(licensesDir), name), header, []byte(text))
	}

	name := top.base.Resolve(binaryPath)
	top.add(name, tar.Header{Typeflag: tar.TypeReg, Mode: 0o755, ModTime: fixedModTime}, content)
	report.Binary = "/" + name
	report.BinarySHA256 = fmt.Sprintf("%x", sha256.Sum256(content))
	return nil
}

// checkLicenses refuses a binary that links a module whose license is not embedded in this program.
func checkLicenses(file string, modules []*debug.Module) error {
	for _, module := range modules {
		if !licenses.Covers(module.Path) {
			return refusef("%s contains the module %s, whose license this observer-patch does not include; use both "+
				"programs from the same release or, if you added the module, run 'make update'", file, module.Path)
		}
	}
	return nil
}

// binaryName returns the release file name for a platform, e.g. observerctl-linux-arm64 for linux/arm64.
func binaryName(platform string) string {
	return "observerctl-" + strings.ReplaceAll(platform, "/", "-")
}

// FindObserverctl returns the path of an observerctl in dir that is statically linked for platform, or "".
func FindObserverctl(dir, platform string) string {
	platform = withoutVariant(platform)
	for _, file := range []string{filepath.Join(dir, "observerctl"), filepath.Join(dir, binaryName(platform))} {
		if isStatic(file, platform) {
			return file
		}
	}
	return ""
}

var machines = map[string]elf.Machine{"linux/amd64": elf.EM_X86_64, "linux/arm64": elf.EM_AARCH64}

// isStatic reports whether file is a statically linked ELF binary for platform.
func isStatic(file, platform string) bool {
	f, err := elf.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()
	interpreted := slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP })
	return f.Machine == machines[platform] && !interpreted
}
