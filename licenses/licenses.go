// Package licenses embeds the documents that must be distributed with the programs. They are committed, so that a plain
// 'go build' includes them. 'make update' generates them.
package licenses

import (
	_ "embed" // for the documents
	"strings"
)

var (
	//go:embed LICENSE
	license string
	//go:embed NOTICE
	notice string
	//go:embed THIRD_PARTY_LICENSES
	thirdParty string
)

// heading begins each line of THIRD_PARTY_LICENSES that has the form "MODULE: FILE".
const heading = "======== "

// Files maps the name of each document to its content.
func Files() map[string]string {
	return map[string]string{"LICENSE": license, "NOTICE": notice, "THIRD_PARTY_LICENSES": thirdParty}
}

// Covers reports whether [Files] includes the license of the Go module with the given path.
func Covers(module string) bool { return strings.Contains(thirdParty, "\n"+heading+module+": ") }
