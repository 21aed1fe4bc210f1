package advisory

import (
	"bytes"
	"fmt"
	"time"

	"github.com/openvex/go-vex/pkg/vex"
)

// Product is an image or jar that a VEX (Vulnerability Exploitability eXchange) document describes.
type Product struct {
	// ID is the package URL. It must contain a digest, or scanners would treat unpatched builds as fixed too.
	ID string
	// Subcomponents are the package URLs of the fixed jars in an image, under which scanners report the CVEs.
	Subcomponents []string
}

// Backport is a patch, with the CVEs that its author says it fixes.
type Backport struct {
	File, SHA256 string
	Fixes        []string
}

// VEX returns an OpenVEX document with the status "fixed" for each CVE of the backports, or nil if there are none.
// For reproducible output, derive date from the build's inputs and not from the clock.
func VEX(products []Product, backports []Backport, date time.Time) ([]byte, error) {
	var subjects []vex.Product
	for _, product := range products {
		subject := vex.Product{Component: vex.Component{ID: product.ID}}
		for _, id := range product.Subcomponents {
			subject.Subcomponents = append(subject.Subcomponents, vex.Subcomponent{Component: vex.Component{ID: id}})
		}
		subjects = append(subjects, subject)
	}

	document := vex.New()
	document.Author = "the authors of the recipe"
	document.Tooling = "observer-patch"
	document.Timestamp = new(date.UTC())

	for _, backport := range backports {
		for _, id := range backport.Fixes {
			document.Statements = append(document.Statements, vex.Statement{
				Vulnerability: vex.Vulnerability{Name: vex.VulnerabilityID(id)},
				Products:      subjects,
				Status:        vex.StatusFixed,
				StatusNotes:   fmt.Sprintf("Backported in %s (SHA-256 %s).", backport.File, backport.SHA256),
			})
		}
	}
	if len(document.Statements) == 0 {
		return nil, nil
	}

	if _, err := document.GenerateCanonicalID(); err != nil {
		return nil, fmt.Errorf("identify the VEX document: %w", err)
	}

	var out bytes.Buffer
	if err := document.ToJSON(&out); err != nil {
		return nil, fmt.Errorf("encode the VEX document: %w", err)
	}
	return out.Bytes(), nil
}
