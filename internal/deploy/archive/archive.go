// Package archive turns upstream's binary distribution and a bundle into a patched tarball.
package archive

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs/outdir"
)

// ChecksumSuffix names the file next to the output that holds its digest, in the format of sha512sum.
const ChecksumSuffix = ".sha512"

const noticeSuffix = "\n----\n\nMODIFIED: this is not a release of the upstream project. observer-patch changed jars " +
	"in libs/.\n" + host.DocumentsDir + "/NOTICE lists the changes.\n"

const sbomScope = "Covers the jars in libs. Those that the bundle was not built against, such as the dependencies " +
	"of Connect, have a name and digest but no package URL: scan the extracted directory for them."

// Spec holds the inputs of [Build].
type Spec struct {
	Bundle *bundle.Bundle
	// Base is the path of the stock .tgz file, and Out that of the result.
	Base string
	Out  string
	// SHA512 is the expected digest of Base in lowercase hex. Empty skips the check.
	SHA512 string
	// SkipARM64 accepts native libraries that do not load on linux/arm64.
	SkipARM64 bool
}

// Result describes a patched tarball. Digests are lowercase hex, and paths are those in the archive.
type Result struct {
	Release    string `json:"release"`
	File       string `json:"file"`
	SHA512     string `json:"sha512"`
	BaseSHA512 string `json:"baseSha512"`
	// BaseVerified reports whether BaseSHA512 was compared with an expected digest.
	BaseVerified bool     `json:"baseVerified"`
	Replaced     []string `json:"replaced"`
	// Documents is the directory with NOTICE, SBOM, provenance and proof.
	Documents string `json:"documents"`
	// ARM64 lists the jars whose native libraries passed the check. It is nil if the check was skipped.
	ARM64 []string `json:"arm64"`
}

// Build writes s.Out and its checksum file. The same base and bundle yield the same bytes. It needs temporary disk
// space for the extracted base, and writes no output unless every check passes.
//
// A corrupt base or a wrong digest is an [errkind.Integrity] error. An unsafe path or link, or a base that fails
// [host.CheckCompatible] or [jar.CheckARM64], is [errkind.Refused].
func Build(ctx context.Context, spec Spec) (*Result, error) {
	if err := spec.checkOutput(); err != nil {
		return nil, err
	}
	temp, err := os.MkdirTemp("", "observer-patch-tarball-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)
	dist, err := readBase(ctx, spec, temp)
	if err != nil {
		return nil, fmt.Errorf("base %s: %w", spec.Base, err)
	}
	result, err := dist.patch(spec)
	if err != nil {
		return nil, fmt.Errorf("base %s: %w", spec.Base, err)
	}
	if result.SHA512, err = dist.write(ctx, spec.Out); err != nil {
		return nil, fmt.Errorf("write %s: %w", spec.Out, err)
	}
	return result, nil
}

func (s Spec) checkOutput() error {
	if _, err := os.Stat(filepath.Dir(s.Out)); err != nil {
		return errkind.Invalid.Errorf("the directory of the output must exist: %w", err)
	}
	base, _ := os.Stat(s.Base) // readBase reports the error
	for _, file := range []string{s.Out, s.Out + ChecksumSuffix} {
		if info, err := os.Stat(file); err == nil && (info.IsDir() || os.SameFile(info, base)) {
			return errkind.Invalid.Errorf("the output %s is a directory or the base itself; name another file", file)
		}
		if err := outdir.CheckFile(file); err != nil {
			return err
		}
	}
	return nil
}

// patch verifies the jars, replaces them, and adds the documents.
func (d *distribution) patch(spec Spec) (*Result, error) {
	libs, err := d.tree.Files(path.Join(d.home, "libs"))
	if err != nil {
		return nil, err
	}
	jars, err := d.checkCompatible(libs, spec.Bundle)
	if err != nil {
		return nil, err
	}
	result := &Result{
		Release:      spec.Bundle.Statement.Predicate.BuildDefinition.External.Release,
		File:         spec.Out,
		BaseSHA512:   d.sha512,
		BaseVerified: spec.SHA512 != "",
		Documents:    path.Join(d.home, host.DocumentsDir),
	}
	copies, err := d.findCopies(jars, libs)
	if err != nil {
		return nil, err
	}
	for _, name := range d.order {
		if copies[name] == "" {
			continue
		}
		h := d.tree[name]
		h.ModTime = h.ModTime.Add(time.Second) // rsync and CDS archives compare only size and mtime
		if err := d.putFile(name, h, bytes.NewReader(spec.Bundle.Files[copies[name]])); err != nil {
			return nil, err
		}
		result.Replaced = append(result.Replaced, name)
	}
	if !spec.SkipARM64 {
		if result.ARM64, err = d.checkARM64(); err != nil {
			return nil, err
		}
	}
	template := *d.tree[libs[jars[0].Name]]
	template.Mode = 0o644
	if err := d.extendNotice(template); err != nil {
		return nil, err
	}
	return result, d.addDocuments(result.Documents, template, libs, spec.Bundle)
}

// findCopies maps each file that is one of the stock jars to that jar's name. This includes link targets and copies
// outside the class path, which may come from Maven and thus be packaged differently.
func (d *distribution) findCopies(jars []host.Jar, libs map[string]string) (map[string]string, error) {
	copies := map[string]string{}
	for name, file := range d.files {
		if i := slices.IndexFunc(jars, func(j host.Jar) bool { return j.Before == file.sha256 }); i >= 0 {
			copies[name] = jars[i].Name
			continue
		}
		if !isJar(name) || libs[path.Base(name)] == name { // checkCompatible has ruled out copies on the class path
			continue
		}
		for _, j := range jars {
			same, err := host.SameContent(file.path, d.files[libs[j.Name]].path)
			// Third-party jars need not pass the strict reader.
			if _, malformed := errors.AsType[*jar.FormatError](err); err != nil && !malformed {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			if same {
				copies[name] = j.Name
			}
		}
	}
	return copies, nil
}

// checkCompatible applies the rules of package host to libs, a result of Tree.Files.
func (d *distribution) checkCompatible(libs map[string]string, b *bundle.Bundle) ([]host.Jar, error) {
	if len(libs) == 0 {
		return nil, refusef("libs has no files")
	}
	for name, source := range libs {
		file := filepath.Join(d.temp, "libs", name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return nil, err
		}
		if err := os.Link(d.files[source].path, file); err != nil {
			return nil, err
		}
	}
	jars, err := host.CheckCompatible(d.temp, path.Join(d.home, "libs"), b)
	if errors.Is(err, host.ErrPatched) {
		return nil, refusef("it is patched already")
	}
	return jars, err
}

// checkARM64 checks every jar of the archive, and returns those with native libraries.
func (d *distribution) checkARM64() ([]string, error) {
	checked := []string{}
	for _, name := range d.order {
		file, ok := d.files[d.tree.Resolve(name)]
		if !ok || !isJar(name) {
			continue
		}
		natives, err := jar.Natives(file.path)
		if err == nil {
			err = jar.CheckARM64(natives, bundle.MaxGlibc)
		}
		if err != nil {
			return nil, errkind.Refused.Errorf("%s fails the arm64 check: %s; replace it, or pass --no-arm64-check",
				name, strings.ReplaceAll(err.Error(), file.path, path.Base(name)))
		}
		if slices.ContainsFunc(natives, jar.Native.ARM64) {
			checked = append(checked, name)
		}
	}
	return checked, nil
}

func isJar(name string) bool { return strings.EqualFold(path.Ext(name), ".jar") }

// extendNotice marks the distribution as modified. Its NOTICE is kept, because it also covers the dependencies. h is
// the header to use if there is none.
func (d *distribution) extendNotice(h tar.Header) error {
	name := path.Join(d.home, bundle.NoticeFile)
	if d.tree[name] == nil {
		return d.putFile(name, &h, strings.NewReader(noticeSuffix))
	}
	if d.tree[name].Typeflag != tar.TypeReg {
		return refusef("%q is not a regular file", name)
	}
	in, err := os.Open(d.files[name].path)
	if err != nil {
		return err
	}
	defer in.Close()
	return d.putFile(name, d.tree[name], io.MultiReader(in, strings.NewReader(noticeSuffix)))
}

// addDocuments adds the bundle's documents as dir, with the owner, mode and mtime of template.
func (d *distribution) addDocuments(dir string, template tar.Header, libs map[string]string, b *bundle.Bundle) error {
	if slices.ContainsFunc(d.order, func(name string) bool { return strings.HasPrefix(name+"/", dir+"/") }) {
		return refusef("it already has %q", dir)
	}
	digests := map[string]string{}
	for name, source := range libs {
		if isJar(name) {
			digests[name] = d.files[source].sha256
		}
	}
	sbom, err := b.DistributionSBOM(bundle.Distribution{
		Type:  cdx.ComponentTypeApplication,
		Name:  "observer-patch-tarball",
		Base:  "sha512:" + d.sha512,
		Scope: sbomScope,
		Jars:  digests,
	})
	if err != nil {
		return err
	}
	documents := maps.Clone(b.Files)
	documents[bundle.SBOMFile] = sbom
	directory := template
	directory.Typeflag = tar.TypeDir
	directory.Mode = 0o755
	d.put(dir, &directory)
	for _, name := range slices.Sorted(maps.Keys(documents)) {
		if isJar(name) || name == bundle.SumsFile || name == bundle.SignatureFile {
			continue // the checksums describe the bundle, not this directory
		}
		h := template
		if err := d.putFile(path.Join(dir, name), &h, bytes.NewReader(documents[name])); err != nil {
			return err
		}
	}
	return nil
}
