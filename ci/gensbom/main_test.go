package main

import (
	"bytes"
	"os"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/purltest"
)

func TestSBOMListsModules(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	text, err := sbom(self, "1.2.3")
	require.NoError(t, err)
	var bom cdx.BOM
	require.NoError(t, cdx.NewBOMDecoder(bytes.NewReader(text), cdx.BOMFileFormatJSON).Decode(&bom))
	urls := purltest.RequireCanonical(t, text)
	require.Contains(t, strings.Join(urls, "\n"), "pkg:golang/github.com/cyclonedx/cyclonedx-go@v")
	require.Contains(t, strings.Join(urls, "\n"), "pkg:golang/stdlib@1.", "the name in vulnerability databases")
	_, err = sbom("main.go", "1.2.3")
	require.Error(t, err, "a file that is not a Go binary must be rejected")
}

func TestPackageURLEncodesPlus(t *testing.T) {
	require.Equal(t, "pkg:golang/a.example/b@v2.0.0%2Bincompatible",
		library("a.example/b", "v2.0.0+incompatible").PackageURL)
}
