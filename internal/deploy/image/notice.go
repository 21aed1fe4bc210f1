package image

import (
	"archive/tar"
	"errors"
	"io/fs"
	"path"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/deploy/tartree"
	"observer-patch/internal/pipeline/bundle"
)

// addLicenseDocuments adds the list of changes to the NOTICE of a Kafka home, updates its LICENSE, and adds
// [bundle.LicenseDocuments] in the same place as in a tarball. These files go into the layer, because some tools drop
// OCI attachments when they copy an image.
func (s Spec) addLicenseDocuments(top layerBuilder, report *PlatformImage, files *tartree.Stack, home string) error {
	dir := path.Join(home, bundle.DocumentsDir)
	if files.Tree[dir] != nil || len(files.Tree.Glob(dir, "*")) > 0 {
		return refusef("the base image already contains /%s, which is reserved for the license documents; remove it", dir)
	}

	header := tar.Header{Typeflag: tar.TypeReg, Mode: 0o644, ModTime: fixedModTime}
	for name, content := range s.bundleDocuments(bundle.LicenseDocuments, report) {
		top.add(path.Join(dir, name), header, content)
	}

	edit := func(name string, change func([]byte, []bundle.Replacement) []byte) error {
		h := header
		text, err := readText(files, name)
		if err == nil {
			h = *files.Tree[files.Tree.Resolve(name)]
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		top.add(name, h, change(text, report.Replacements))
		return nil
	}

	notice := path.Join(home, bundle.NoticeFile)
	if err := edit(notice, s.Bundle.ExtendNotice); err != nil {
		return err
	}
	if len(report.Replacements) > 0 {
		if err := edit(path.Join(home, bundle.LicenseFile), bundle.UpdateLicense); err != nil {
			return err
		}
	}

	if !slices.Contains(report.Notices, "/"+notice) {
		report.Notices = append(report.Notices, "/"+notice)
	}
	return nil
}

// bundleDocuments returns the named files of the bundle, with a NOTICE that also lists the replaced libraries.
func (s Spec) bundleDocuments(names []string, report *PlatformImage) map[string][]byte {
	documents := lo.PickBy(s.Bundle.Files, func(name string, _ []byte) bool { return slices.Contains(names, name) })
	documents[bundle.NoticeFile] = s.Bundle.DistributionNotice(report.Replacements)
	return documents
}
