package compile

import (
	"bytes"
	"regexp"
	"strings"
)

// Shaded reports whether a module's jar contains relocated libraries; see [Relocate].
func Shaded(module string) bool { return module == "clients" }

var shadedPackage = regexp.MustCompile(`([^\w.])(io\.opentelemetry\.proto|com\.google\.protobuf)\.`)

// Relocate rewrites references to shaded libraries in a source file to the package names used in the published jar.
// Upstream's build relocates these libraries after compiling the clients module. Rewriting the source before compiling
// produces equivalent classes.
func Relocate(path string, text []byte) []byte {
	if module, _, _ := strings.Cut(path, "/"); !Shaded(module) || !shadedPackage.Match(text) {
		return text
	}
	return shadedPackage.ReplaceAll(text, []byte("${1}org.apache.kafka.shaded.${2}."))
}

// UsesShaded reports whether a class file refers to a relocated library.
func UsesShaded(class []byte) bool { return bytes.Contains(class, []byte("org/apache/kafka/shaded/")) }
