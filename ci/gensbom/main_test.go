package main

import (
	"bytes"
	"os"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/stretchr/testify/require"
)

func TestSBOMListsModules(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	text, err := sbom(self, "1.2.3")
	require.NoError(t, err)
	var bom cdx.BOM
	require.NoError(t, cdx.NewBOMDecoder(bytes.NewReader(text), cdx.BOMFileFormatJSON).Decode(&bom))
	var urls []string
	for _, c := range *bom.Components {
		urls = append(urls, c.PackageURL)
	}
	require.Contains(t, strings.Join(urls, "\n"), "pkg:golang/github.com/CycloneDX/cyclonedx-go@v")
	require.Contains(t, strings.Join(urls, "\n"), "pkg:golang/stdlib@1.", "the name in vulnerability databases")
	_, err = sbom("main.go", "1.2.3")
	require.Error(t, err, "a file that is not a Go binary must be rejected")
}
