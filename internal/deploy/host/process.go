package host

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/safefs"
)

// Process is a JVM that uses a Kafka home.
type Process struct {
	PID int
	// UID is the process owner.
	UID int
	// Main is the main class, e.g. kafka.Kafka.
	Main string
}

// Broker returns the first process that has the home's jars on its class path, and the value of the given environment
// variable in that process. proc is the mount point of procfs. The process is nil if no such process is visible.
func (h *Home) Broker(proc, variable string) (*Process, string) {
	found, _ := h.findProcesses(proc, nil)
	if len(found) == 0 {
		return nil, ""
	}

	// The environment is readable only by the owner and root.
	text := safefs.ReadProcFile(filepath.Join(proc, strconv.Itoa(found[0].PID), "environ"))
	for pair := range strings.SplitSeq(string(text), "\x00") {
		if value, ok := strings.CutPrefix(pair, variable+"="); ok {
			return &found[0], value
		}
	}
	return &found[0], ""
}

const newerJVMAdvice = "install a newer Java, or set JAVA_HOME to the JVM that the brokers use"

// FindJVM returns the JVM that Kafka's scripts would start in this environment, so that callers can check its version.
// It returns nil if the version is unknown. It also returns nil while a broker is running, because a JVM that already
// runs Kafka needs no check. proc is the mount point of procfs.
func (h *Home) FindJVM(proc string) *toolchain.JVM {
	if running, _ := h.findProcesses(proc, nil); len(running) > 0 {
		return nil
	}

	java, _ := exec.LookPath("java")
	if home := os.Getenv("JAVA_HOME"); home != "" {
		java = filepath.Join(home, "bin", "java")
	}

	resolved, err := filepath.EvalSymlinks(java)
	if java == "" || err != nil {
		return nil
	}
	return toolchain.IdentifyJVM(resolved, func(file string) ([]byte, error) { return safefs.ReadFollowing(file, 1<<20) })
}

// findProcesses returns the processes that have libs on their class path, or that hold one of the given jars open. Only
// root can see other users' open files. seen is false if procfs is unavailable.
func (h *Home) findProcesses(proc string, jars []string) (found []Process, seen bool) {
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
		// The file reads as empty if the process has exited or is hidden.
		line := safefs.ReadProcFile(filepath.Join(dir, "cmdline"))
		args := strings.Split(string(bytes.TrimRight(line, "\x00")), "\x00")
		cwd, _ := os.Readlink(filepath.Join(dir, "cwd"))
		main, onPath := parseJavaCommand(args, cwd, h.Libs)
		usesHome := onPath || len(jars) > 0 && h.hasOpenJar(filepath.Join(dir, "fd"), jars)
		if !usesHome {
			continue
		}

		if info, err := os.Stat(dir); err == nil {
			uid, _ := owner(info)
			found = append(found, Process{PID: pid, UID: uid, Main: main})
		}
	}
	return found, true
}

// parseJavaCommand returns the main class of a JVM command line and whether its class path includes libs.
func parseJavaCommand(args []string, cwd, libs string) (main string, has bool) {
	main = filepath.Base(args[0])
	args = args[1:]
	option := slices.IndexFunc(args, func(arg string) bool {
		return arg == "-cp" || arg == "-classpath" || arg == "--class-path"
	})

	if option < 0 || option+1 == len(args) {
		return main, false
	}

	classPath := args[option+1]
	if class, found := lo.Find(args[option+2:], func(arg string) bool { return arg != "" && arg[0] != '-' }); found {
		main = class
	}
	for _, entry := range filepath.SplitList(classPath) {
		if !filepath.IsAbs(entry) {
			entry = filepath.Join(cwd, entry)
		}
		if dir, err := filepath.EvalSymlinks(filepath.Dir(entry)); err == nil && dir == libs {
			return main, true
		}
	}
	return main, false
}

// hasOpenJar reports whether any descriptor in the procfs directory fd refers to one of jars.
func (h *Home) hasOpenJar(fd string, jars []string) bool {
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
		opened, openedErr := os.Stat(path)
		ours, oursErr := h.root.Stat(filepath.Base(target))
		if openedErr == nil && oursErr == nil && os.SameFile(opened, ours) {
			return true
		}
	}
	return false
}
