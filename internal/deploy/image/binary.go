package image

import (
	"archive/tar"
	"crypto/sha256"
	"debug/elf"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// binaryPath is the location of observer-patch in the image, on the default PATH.
const binaryPath = "usr/local/bin/observer-patch"

// binaryModTime is a fixed mtime that keeps digests reproducible.
var binaryModTime = time.Date(1980, 2, 1, 0, 0, 0, 0, time.UTC)

// addBinary adds the observer-patch binary, and refuses if it is missing. For a platform that this tool is not built
// for, such as s390x, it only warns.
func (s Spec) addBinary(top layerBuilder, report *PlatformImage) error {
	if s.Binary == "" {
		return nil
	}

	if _, supported := machines[report.Platform]; !supported {
		report.Warnings = append(report.Warnings,
			"there is no observer-patch binary for this platform; --platform selects the ones that you run")
		return nil
	}

	file := FindBinary(s.Binary, report.Platform)
	if file == "" {
		return refusef("the image is to contain observer-patch, but there is no static %s in %s.\n"+
			"In a clone, run 'make binary-%s'. To leave it out, use --no-binary, or image.no-binary in a recipe",
			binaryName(report.Platform), filepath.Dir(s.Binary), path.Base(report.Platform))
	}

	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}

	name := top.base.Resolve(binaryPath)
	top.add(name, tar.Header{Typeflag: tar.TypeReg, Mode: 0o755, ModTime: binaryModTime}, content)
	report.Binary = "/" + name
	report.BinarySHA256 = fmt.Sprintf("%x", sha256.Sum256(content))
	return nil
}

// binaryName returns the release file name for a platform, e.g. observer-patch-linux-arm64 for linux/arm64.
func binaryName(platform string) string {
	return "observer-patch-" + strings.ReplaceAll(platform, "/", "-")
}

// FindBinary returns binary or its sibling named by binaryName, whichever is statically linked for platform, or "".
func FindBinary(binary, platform string) string {
	for _, file := range []string{binary, filepath.Join(filepath.Dir(binary), binaryName(platform))} {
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
