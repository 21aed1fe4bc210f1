package jar

import (
	"bytes"
	"debug/elf"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Native is one native library of a jar.
type Native struct {
	Path string `json:"path"`
	// Format is "elf", "pe", "mach-o" or "archive" (AIX), according to the magic number.
	Format string `json:"format"`
	// The remaining fields are set only for ELF.
	Bits    int    `json:"bits,omitempty"`    // 32 or 64
	Machine string `json:"machine,omitempty"` // the name in debug/elf, such as EM_AARCH64
	// Align is the smallest alignment of a LOAD segment in bytes: a kernel with larger pages
	// cannot map the library.
	Align uint64 `json:"align,omitempty"`
	// Libc is glibc, musl, android, none (it needs no library) or other (BSD, Solaris, unknown).
	Libc string `json:"libc,omitempty"`
	// Glibc and Glibcxx are the highest required symbol versions, such as "2.17" and "3.4.19". They are set only if
	// Libc is "glibc".
	Glibc   string `json:"glibc,omitempty"`
	Glibcxx string `json:"glibcxx,omitempty"`
}

// pageSize64K is the page size of some arm64 kernels; a library aligned to it loads everywhere.
const pageSize64K = 0x10000

// Natives returns the native libraries in a jar, in entry order. An entry with a library's extension but an unknown
// format is an error.
func Natives(jarPath string) (natives []Native, err error) {
	err = Inspect(jarPath, func(j Reader) error {
		natives, err = readNatives(j, jarPath)
		return err
	})
	return natives, err
}

func readNatives(j Reader, jarPath string) ([]Native, error) {
	var natives []Native
	for _, name := range j.Names() {
		if !isLibrary(name) || strings.HasSuffix(name, "/") {
			continue
		}

		content, err := j.Read(name)
		if err != nil {
			return nil, err
		}

		native, err := inspect(name, content)
		if err != nil {
			return nil, fmt.Errorf("native library %s of %s: %w", name, jarPath, err)
		}
		natives = append(natives, native)
	}
	return natives, nil
}

// isLibrary reports whether name has a library extension, including a versioned one such as .so.1.
func isLibrary(name string) bool {
	base := strings.ToLower(path.Base(name))
	if strings.Contains(base, ".so.") && !strings.HasSuffix(base, ".properties") {
		return true
	}
	return slices.Contains([]string{".so", ".dll", ".dylib", ".jnilib", ".a"}, path.Ext(base))
}

// inspect describes one library by its content.
func inspect(name string, content []byte) (Native, error) {
	n := Native{Path: name}
	has := func(magics ...string) bool {
		return slices.ContainsFunc(magics, func(m string) bool { return bytes.HasPrefix(content, []byte(m)) })
	}

	switch {
	case has("\x7fELF"):
		n.Format = "elf"
		return n, n.readELF(content)
	case has("MZ"):
		n.Format = "pe"
	case has("\xfe\xed\xfa\xce", "\xfe\xed\xfa\xcf", "\xce\xfa\xed\xfe", "\xcf\xfa\xed\xfe", "\xca\xfe\xba\xbe"):
		n.Format = "mach-o"
	case has("!<arch>\n", "<bigaf>\n", "<aiaff>\n", "\x01\xdf", "\x01\xf7"):
		n.Format = "archive"
	default:
		return n, errors.New("neither ELF, PE, Mach-O nor an archive")
	}
	return n, nil
}

// readELF sets the ELF fields. debug/elf is not hardened against malicious input, so panics are converted to
// errors.
func (n *Native) readELF(content []byte) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("malformed ELF: %v", p)
		}
	}()

	f, err := elf.NewFile(bytes.NewReader(content))
	if err != nil {
		return fmt.Errorf("malformed ELF: %w", err)
	}

	n.Machine = f.Machine.String()
	n.Bits = 32
	if f.Class == elf.ELFCLASS64 {
		n.Bits = 64
	}

	for _, p := range f.Progs {
		isSmallest := n.Align == 0 || p.Align < n.Align
		if p.Type == elf.PT_LOAD && isSmallest {
			n.Align = p.Align
		}
	}

	needed, err := f.ImportedLibraries()
	if err != nil {
		return fmt.Errorf("libraries needed: %w", err)
	}

	n.Libc = libc(f, needed, n.Path)
	if n.Libc != "glibc" {
		return nil
	}

	versions, err := f.DynamicVersionNeeds()
	if err != nil && !errors.Is(err, elf.ErrNoSymbols) {
		return fmt.Errorf("symbol versions needed: %w", err)
	}

	for _, library := range versions {
		for _, need := range library.Needs {
			n.Glibc = maxVersion(n.Glibc, need.Dep, "GLIBC_")
			n.Glibcxx = maxVersion(n.Glibcxx, need.Dep, "GLIBCXX_")
		}
	}
	return nil
}

// libc identifies the C library. Both musl and Android may use the soname libc.so; Android is recognized by its
// note section, path or system libraries.
func libc(f *elf.File, needed []string, name string) string {
	android := f.Section(".note.android.ident") != nil || strings.Contains(strings.ToLower(name), "android")
	musl := false
	for _, library := range needed {
		switch {
		case library == "libc.so.6", strings.HasPrefix(library, "ld-linux"):
			return "glibc"
		case strings.HasPrefix(library, "libc.musl"), strings.HasPrefix(library, "ld-musl"), library == "libc.so":
			musl = true
		case library == "liblog.so", library == "libandroid.so":
			android = true
		}
	}

	switch {
	case android:
		return "android"
	case musl:
		return "musl"
	case len(needed) == 0:
		return "none"
	}
	return "other"
}

// maxVersion returns the higher of have and the version in symbol, such as GLIBC_2.17.
func maxVersion(have, symbol, prefix string) string {
	version, ok := strings.CutPrefix(symbol, prefix)
	if !ok || !isNewer(version, have) {
		return have
	}
	return version
}

// isNewer reports whether version a, such as 2.17, is newer than b. An invalid version is older than all valid
// versions.
func isNewer(a, b string) bool { return slices.Compare(parseVersion(a), parseVersion(b)) > 0 }

// parseVersion splits a version such as 2.17 into numbers. It returns nil for names such as PRIVATE.
func parseVersion(version string) []int {
	var parts []int
	for part := range strings.SplitSeq(version, ".") {
		n, err := strconv.Atoi(part)
		if err != nil {
			return nil
		}
		parts = append(parts, n)
	}
	return parts
}

// Linux reports whether n is an ELF library that needs glibc or has "linux" in its path. The path alone is not enough,
// because Netty's paths do not mention the operating system. Android libraries are excluded, although some jars store
// them under a Linux path.
func (n Native) Linux() bool { return n.Format == "elf" && (n.Libc == "glibc" || n.isOnLinuxPath()) }

// AMD64 reports whether n is for Linux on x86-64.
func (n Native) AMD64() bool { return n.Linux() && n.Machine == "EM_X86_64" }

func (n Native) isOnLinuxPath() bool {
	return strings.Contains(strings.ToLower(n.Path), "linux") && n.Libc != "android"
}

// ARM64 reports whether n is a 64-bit ELF library for Linux on aarch64. If its path contains "linux", the path must
// also contain the architecture, because such jars select their library by path.
func (n Native) ARM64() bool {
	return n.Linux() && (isARM64Path(n.Path) || !n.isOnLinuxPath()) && n.Machine == "EM_AARCH64" && n.Bits == 64
}

// CheckARM64 returns an error unless the libraries of one jar load on linux/aarch64 with the given glibc version,
// such as "2.26", and pages of up to 64 KiB. Jars without Linux libraries pass. It assumes one library per jar and
// platform, as in Kafka's dependencies.
func CheckARM64(natives []Native, glibc string) error {
	linux := 0
	found := false
	var problems []error
	for _, n := range natives {
		if n.Linux() {
			linux++
		}
		if n.isOnLinuxPath() && isARM64Path(n.Path) && !n.ARM64() {
			problems = append(problems, fmt.Errorf("%s: expected a 64-bit EM_AARCH64 ELF file, found %s %d-bit %s",
				n.Path, n.Format, n.Bits, n.Machine))
		}
		if !n.ARM64() {
			continue
		}

		if n.Libc != "musl" {
			found = true
		}
		if n.Align < pageSize64K || n.Align%pageSize64K != 0 {
			problems = append(problems, fmt.Errorf(
				"%s: LOAD segments are aligned to %#x; a kernel with 64 KiB pages needs %#x", n.Path, n.Align, pageSize64K))
		}
		if isNewer(n.Glibc, glibc) {
			problems = append(problems, fmt.Errorf("%s: needs GLIBC_%s, the image has %s", n.Path, n.Glibc, glibc))
		}
	}

	if linux > 0 && !found {
		problems = append(problems, fmt.Errorf("%d Linux libraries, none of them for aarch64 with glibc", linux))
	}
	return errors.Join(problems...)
}

// isARM64Path reports whether a path contains one of the usual names for aarch64.
func isARM64Path(name string) bool {
	p := strings.ToLower(name)
	return strings.Contains(p, "aarch64") || strings.Contains(p, "aarch_64") || strings.Contains(p, "arm64")
}
