package toolchain

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"

	"github.com/samber/lo"
)

// A Package provides a program. It maps the command of a package manager to the package's name.
type Package map[string]string

// The packages of the programs that a build runs.
var (
	MavenPackage   = Package{"apt-get": "maven", "dnf": "maven", "brew": "maven"}
	OpenSSHPackage = Package{"apt-get": "openssh-client", "dnf": "openssh", "brew": "openssh"}
)

var amazonLinux = regexp.MustCompile(`(?m)^ID="?amzn"?$`)

// jdkPackage returns a package that provides one of the major versions, which must be in ascending order.
func jdkPackage(majors []int) Package {
	p := Package{
		"apt-get": fmt.Sprintf("openjdk-%d-jdk-headless", majors[0]),
		"dnf":     fmt.Sprintf("java-%d-openjdk-devel", majors[0]),
		"brew":    fmt.Sprintf("openjdk@%d", majors[0]),
	}
	if lo.Every(majors, []int{17, 21}) { // Debian 12 lacks JDK 21, while Debian 13 and Fedora lack JDK 17
		p["apt-get"] = "default-jdk-headless"
		p["dnf"] = "java-21-openjdk-devel"
	}
	if release, _ := os.ReadFile("/etc/os-release"); amazonLinux.Match(release) {
		p["dnf"] = fmt.Sprintf("java-%d-amazon-corretto-devel", majors[0])
	}
	return p
}

// Advice tells the user how to install the package on this system. It begins with "install it".
func (p Package) Advice() string {
	for _, manager := range []string{"apt-get", "dnf", "brew"} {
		if _, err := exec.LookPath(manager); err == nil {
			return fmt.Sprintf("install it with '%s install %s'", manager, p[manager])
		}
	}
	return "install it with this system's package manager"
}
