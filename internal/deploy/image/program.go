package image

import (
	"archive/tar"
	"crypto/sha256"
	"debug/elf"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// programPath is where the image has the observer-patch program: a directory on the PATH of nearly every image.
const programPath = "usr/local/bin/observer-patch"

// programTime is the time of the program in images. Its own would give every build another digest.
var programTime = time.Date(1980, 2, 1, 0, 0, 0, 0, time.UTC)

// addProgram adds the observer-patch program, if there is one for the platform.
func (s Spec) addProgram(top entries, m *PlatformImage) error {
	if s.Program == "" {
		return nil
	}
	file := programFor(s.Program, m.Platform)
	if file == "" {
		return nil
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	name := top.base.resolve(programPath)
	top.add(name, tar.Header{Typeflag: tar.TypeReg, Mode: 0o755, ModTime: programTime}, content)
	m.Program, m.ProgramSHA256 = "/"+name, fmt.Sprintf("%x", sha256.Sum256(content))
	return nil
}

// BinaryName returns the name that a release gives the program for a platform, such as observer-patch-linux-arm64.
func BinaryName(platform string) string {
	return "observer-patch-" + strings.ReplaceAll(platform, "/", "-")
}

// programFor returns the program for a platform: the given one, or the one next to it with the name of a release. It
// returns "" if neither is a static program for the platform.
func programFor(program, platform string) string {
	for _, file := range []string{program, filepath.Join(filepath.Dir(program), BinaryName(platform))} {
		if isStatic(file, platform) {
			return file
		}
	}
	return ""
}

var machines = map[string]elf.Machine{"linux/amd64": elf.EM_X86_64, "linux/arm64": elf.EM_AARCH64}

// isStatic reports whether a file is a program for the platform that needs no libraries.
func isStatic(file, platform string) bool {
	f, err := elf.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()
	interpreted := slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP })
	return f.Machine == machines[platform] && !interpreted
}
