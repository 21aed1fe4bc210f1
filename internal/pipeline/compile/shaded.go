package compile

import (
	"bytes"
	"regexp"
	"strings"
)

// Shaded reports whether a module's jar contains relocated libraries; see [Relocate].
func Shaded(module string) bool { return module == "clients" }

var shadedPackage = regexp.MustCompile(`([^\w.])(io\.opentelemetry\.proto|com\.google\.protobuf)\.`)

// Relocate returns the text of a source file with the package names that the release's jar has. Upstream's build
// relocates two libraries of clients after compiling; doing so before gives equivalent classes.
func Relocate(path string, text []byte) []byte {
	if module, _, _ := strings.Cut(path, "/"); !Shaded(module) || !shadedPackage.Match(text) {
		return text
	}
	return shadedPackage.ReplaceAll(text, []byte("${1}org.apache.kafka.shaded.${2}."))
}

// UsesShaded reports whether a class file refers to a relocated library.
func UsesShaded(class []byte) bool { return bytes.Contains(class, []byte("org/apache/kafka/shaded/")) }
