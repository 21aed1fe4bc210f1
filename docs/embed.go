// Package docs embeds the documentation, so that the help command of both programs can print it offline.
package docs

import "embed"

// Pages contains the Markdown files of this directory.
//
//go:embed README.md */*.md
var Pages embed.FS
