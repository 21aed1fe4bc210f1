package image

import (
	"archive/tar"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"path"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/deploy/tartree"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/pipeline/bundle"
)

// replaceCDSArchives replaces the class data sharing archives that refer to replaced jars with links to the JDK's
// default archive. It avoids deleting the archives, because the start scripts pass them in -XX:SharedArchiveFile. If
// that file is missing, the JVM disables sharing, and Java 25 logs an error.
func replaceCDSArchives(top layerBuilder, report *PlatformImage, stale []string, config v1.Config) {
	target := defaultCDSArchive(top.base, config.Env)
	for _, name := range stale {
		report.Removed = append(report.Removed, "/"+name)
		if target == "" || slices.Contains(stale, target) {
			top.remove(name)
			report.Warnings = append(report.Warnings, "found no default CDS archive of the JDK to replace /"+name+
				"; Java 25 logs a harmless [error][cds] unless you remove -XX:SharedArchiveFile from the start script")
			continue
		}

		h := *top.base[name]
		h.Typeflag = tar.TypeSymlink
		h.Linkname = "/" + target
		h.Mode = 0o777
		top.add(name, h, nil)
	}
}

// defaultCDSArchive returns the default archive (JEP 341) of the JVM that Kafka's scripts start, or "".
func defaultCDSArchive(files tartree.Tree, env []string) string {
	java := lookPath(files, env, "java")
	archive := files.Resolve(path.Join(java, "../../lib/server/classes.jsa"))
	if java == "" || files[archive] == nil {
		return ""
	}
	return archive
}

// checkMachine refuses a base whose Java or shell is built for another architecture than its platform says. It accepts
// a program that is missing, or that is a script.
func checkMachine(files *tartree.Stack, env []string, platform string) error {
	want, isKnown := machines[withoutVariant(platform)]
	for _, program := range []string{"java", "bash", "sh"} {
		name := lookPath(files.Tree, env, program)
		if !isKnown || name == "" || files.Tree[name].Typeflag != tar.TypeReg {
			continue
		}

		var header elf.Header64 // the fields up to Machine are the same in a 32-bit file
		if binary.Read(files.Open(name), binary.LittleEndian, &header) != nil || string(header.Ident[:4]) != elf.ELFMAG {
			continue
		}
		if found := elf.Machine(header.Machine); found != want {
			return refusef("the base is labeled %s, but /%s is built for %s instead of %s; use a base that was built for %[1]s",
				platform, name, found, want)
		}
	}
	return nil
}

// checkJava refuses a base whose JVM is too old for one of the new jars, and warns if the JVM's version is unknown.
func checkJava(files *tartree.Stack, env []string, jars []libs.Change, report *PlatformImage) error {
	var jvm *toolchain.JVM
	if java := lookPath(files.Tree, env, "java"); java != "" {
		jvm = toolchain.IdentifyJVM("/"+java, func(name string) ([]byte, error) { return readText(files, name) })
	}
	if jvm == nil {
		report.Warnings = append(report.Warnings,
			"the Java version of the base was not checked, because its JAVA_HOME and PATH have no JVM with a 'release' file")
		return nil
	}

	for _, change := range jars {
		err := jar.Inspect(change.File, func(entries jar.Reader) error { return jvm.Check(path.Base(change.Path), entries) })
		if err != nil {
			return fmt.Errorf("%w; use a base image with a newer Java", err)
		}
	}
	return nil
}

// lookPath returns the path of a program on the image's PATH, or "". For java, JAVA_HOME takes precedence, as it does
// in Kafka's scripts.
func lookPath(files tartree.Tree, env []string, program string) string {
	dirs := []string{"/usr/local/bin", "/usr/bin", "/bin"}
	for _, variable := range env {
		key, value, _ := strings.Cut(variable, "=")
		if key == "JAVA_HOME" && value != "" && program == "java" {
			dirs = []string{value + "/bin"}
			break
		}
		if key == "PATH" {
			dirs = strings.Split(value, ":")
		}
	}

	for _, dir := range dirs {
		if file := files.Resolve(path.Join(dir, program)); files[file] != nil {
			return file
		}
	}
	return ""
}

// checkLibc warns if the base has only musl, and a jar in dirs contains native libraries that need glibc. A base with
// gcompat passes, because gcompat installs a loader under glibc's name.
func checkLibc(files tartree.Tree, dirs []string, report *PlatformImage) {
	var musl, glibc bool
	for name := range files {
		musl = musl || strings.HasPrefix(path.Base(name), "ld-musl-")
		glibc = glibc || strings.HasPrefix(path.Base(name), "ld-linux")
	}

	if !musl || glibc {
		return
	}

	var artifacts []string
	for _, l := range report.inventory {
		has := func(libc string) bool {
			return slices.ContainsFunc(l.Natives, func(n jar.Native) bool {
				return n.Libc == libc && n.Machine == machines[report.Platform].String()
			})
		}
		if has("glibc") && !has("musl") && slices.Contains(dirs, path.Dir(l.Path[1:])) {
			artifact, _ := bundle.SplitJarName(path.Base(l.Path))
			artifacts = append(artifacts, artifact)
		}
	}

	if len(artifacts) > 0 {
		report.Warnings = append(report.Warnings, fmt.Sprintf(
			"the base has musl, but the native libraries of %s need glibc and may fail to load; "+
				"add gcompat to the base, or use one with glibc", strings.Join(artifacts, ", ")))
	}
}
