package host

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"observer-patch/internal/safefs"
)

// Process is a JVM that runs from a home.
type Process struct {
	PID int
	// UID is the user who runs it.
	UID int
	// Main is what it runs, e.g. kafka.Kafka.
	Main string
}

// Broker returns the first process that has the jars of the home on its class path, and the value of a variable in its
// environment. It returns nil when it sees none.
func (h *Home) Broker(proc, variable string) (*Process, string) {
	found, _ := h.running(proc, nil)
	if len(found) == 0 {
		return nil, ""
	}
	// Only root and its own user see the environment of a process.
	text := safefs.ReadProcFile(filepath.Join(proc, strconv.Itoa(found[0].PID), "environ"))
	for pair := range strings.SplitSeq(string(text), "\x00") {
		if value, ok := strings.CutPrefix(pair, variable+"="); ok {
			return &found[0], value
		}
	}
	return &found[0], ""
}

// running returns the processes that have a jar of libs open or on their class path, as far as proc (Linux: /proc) shows
// them: only root sees the open files of other users. Where there is no proc, seen is false.
func (h *Home) running(proc string, jars []string) (found []Process, seen bool) {
	entries, err := os.ReadDir(proc)
	if err != nil {
		return nil, false
	}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		dir := filepath.Join(proc, e.Name())
		// A process that ends meanwhile, or hides itself, is not seen.
		line := safefs.ReadProcFile(filepath.Join(dir, "cmdline"))
		args := strings.Split(string(bytes.TrimRight(line, "\x00")), "\x00")
		cwd, _ := os.Readlink(filepath.Join(dir, "cwd"))
		main, onPath := classPathHas(args, cwd, h.Libs)
		if !onPath && (len(jars) == 0 || !h.opens(filepath.Join(dir, "fd"), jars)) {
			continue
		}
		if info, err := os.Stat(dir); err == nil {
			uid, _ := owner(info)
			found = append(found, Process{PID: pid, UID: uid, Main: main})
		}
	}
	return found, true
}

// classPathHas reports whether a JVM's class path has a directory, and returns its main class.
func classPathHas(args []string, cwd, libs string) (main string, has bool) {
	main = filepath.Base(args[0])
	for i := 1; i < len(args); i++ {
		if !slices.Contains([]string{"-cp", "-classpath", "--class-path"}, args[i]) || i+1 >= len(args) {
			continue
		}
		rest := args[i+2:]
		if k := slices.IndexFunc(rest, func(a string) bool { return a != "" && a[0] != '-' }); k >= 0 {
			main = rest[k]
		}
		for _, part := range filepath.SplitList(args[i+1]) {
			if !filepath.IsAbs(part) {
				part = filepath.Join(cwd, part)
			}
			if dir, err := filepath.EvalSymlinks(filepath.Dir(part)); err == nil && dir == libs {
				return main, true
			}
		}
		break
	}
	return main, false
}

// opens reports whether one of the open files below fd is one of the jars.
func (h *Home) opens(fd string, jars []string) bool {
	links, err := os.ReadDir(fd)
	if err != nil {
		return false
	}
	for _, l := range links {
		path := filepath.Join(fd, l.Name())
		target, err := os.Readlink(path)
		if err != nil || !slices.Contains(jars, filepath.Base(target)) {
			continue
		}
		theirs, terr := os.Stat(path)
		ours, oerr := h.root.Stat(inLibs(filepath.Base(target)))
		if terr == nil && oerr == nil && os.SameFile(theirs, ours) {
			return true
		}
	}
	return false
}
