// Command gensbom writes a reproducible CycloneDX 1.6 SBOM from the build information in a Go binary.
package main

import (
	"bytes"
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/hex"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/package-url/packageurl-go"
)

func main() {
	if len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: gensbom BINARY VERSION OUTPUT")
		os.Exit(2)
	}
	data, err := sbom(os.Args[1], os.Args[2])
	if err == nil {
		err = os.WriteFile(os.Args[3], data, 0o644)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "gensbom:", err)
		os.Exit(1)
	}
}

// sbom returns the modules that a binary was linked from, as CycloneDX. It depends on nothing but the binary.
func sbom(binary, version string) ([]byte, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	content, err := os.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(content)
	components := []cdx.Component{library("stdlib", info.GoVersion[2:])}
	for _, m := range info.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		component := library(m.Path, m.Version)
		component.Properties = &[]cdx.Property{{Name: "go.sum", Value: m.Sum}}
		components = append(components, component)
	}
	bom := cdx.NewBOM()
	bom.Metadata = &cdx.Metadata{
		Component: &cdx.Component{
			BOMRef:   "observer-patch",
			Type:     cdx.ComponentTypeApplication,
			Name:     filepath.Base(binary),
			Version:  version,
			Hashes:   &[]cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: hex.EncodeToString(sum[:])}},
			Licenses: &cdx.Licenses{{Expression: "Apache-2.0"}},
		},
	}
	bom.Components = &components
	var out bytes.Buffer
	err = cdx.NewBOMEncoder(&out, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cdx.SpecVersion1_6)
	return out.Bytes(), err
}

// library describes a Go module. The canonical package URL has its path in lower case.
func library(module, version string) cdx.Component {
	namespace, name := path.Split(strings.ToLower(module))
	url := packageurl.NewPackageURL(packageurl.TypeGolang, namespace, name, version, nil, "").String()
	return cdx.Component{BOMRef: url, Type: cdx.ComponentTypeLibrary, Name: module, Version: version, PackageURL: url}
}
