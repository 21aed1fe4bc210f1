package worktree

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"go/scanner"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// listedPackage is the part of the output of 'go list -json' that the digest needs.
type listedPackage struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	EmbedFiles []string
	// Module is nil for the standard library.
	Module *listedModule
}

type listedModule struct {
	Path string
	// Version is empty for a module in a local directory, such as this one.
	Version   string
	GoVersion string
	Replace   *listedModule
}

// listPlatform is fixed, so that evidence can be recorded on one architecture and checked on another.
var listPlatform = []string{"GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0"}

// CodeDigest returns the hex SHA-256 of the package pkg and everything that it imports. root is the directory of the
// module. The digest covers the Go code and embedded files of this module, the Go version in go.mod, and the versions
// of other modules. It ignores tests, documentation, and the comments and formatting of Go files.
func CodeDigest(root, pkg string) (string, error) {
	listing, err := output(root, listPlatform,
		"go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,EmbedFiles,Module", pkg)
	if err != nil {
		return "", err
	}

	var lines []string
	for decoder := json.NewDecoder(bytes.NewReader(listing)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return "", fmt.Errorf("output of go list: %w", err)
		}
		inputs, err := p.inputs()
		if err != nil {
			return "", err
		}
		lines = append(lines, inputs...)
	}
	slices.Sort(lines)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(slices.Compact(lines), "\n")))), nil
}

// inputs returns one line for each thing that the package contributes to the digest.
func (p listedPackage) inputs() ([]string, error) {
	module := p.Module
	if module == nil {
		return nil, nil
	}
	if module.Replace != nil {
		module = module.Replace
	}
	if module.Version != "" {
		return []string{module.Path + "@" + module.Version}, nil
	}

	lines := []string{module.Path + " go" + module.GoVersion}
	for _, name := range slices.Concat(p.GoFiles, slices.DeleteFunc(p.EmbedFiles, isIgnoredData)) {
		content, err := os.ReadFile(filepath.Join(p.Dir, name))
		if err != nil {
			return nil, err
		}
		if slices.Contains(p.GoFiles, name) {
			tokens := goTokens(content)
			if len(tokens) == 3 {
				continue // only "package NAME;", as in a doc.go
			}
			content = fmt.Appendf(nil, "%q", tokens)
		}
		lines = append(lines, fmt.Sprintf("%s/%s %x", p.ImportPath, name, sha256.Sum256(content)))
	}
	return lines, nil
}

// isIgnoredData reports whether an embedded file is left out of the digest.
func isIgnoredData(name string) bool {
	switch top, _, _ := strings.Cut(name, "/"); top {
	case "outputs.lock": // recording evidence rewrites it
		return true
	case "patches", "anchors": // each run records the digests of the patched jars instead
		return true
	case "advisories.yaml": // a newly published CVE does not affect a scenario
		return true
	}
	return path.Ext(name) == ".md"
}

// goTokens returns the tokens of a Go file. It omits comments other than directives, and the comma or semicolon that a
// line break before a closing bracket requires.
func goTokens(source []byte) []string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, scanner.ScanComments)

	var tokens []string
	for {
		_, kind, text := s.Scan()
		switch kind {
		case token.EOF:
			return tokens
		case token.COMMENT:
			if !strings.HasPrefix(text, "//go:") {
				continue
			}
		case token.RPAREN, token.RBRACE, token.RBRACK:
			if last := len(tokens) - 1; last >= 0 && (tokens[last] == "," || tokens[last] == ";") {
				tokens = tokens[:last]
			}
		}
		if kind.IsOperator() {
			text = kind.String()
		}
		tokens = append(tokens, text)
	}
}
