package bundle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"observer-patch/internal/build"
	"observer-patch/internal/exit"
	"observer-patch/internal/jar"
	"observer-patch/internal/maven"
	"observer-patch/internal/outdir"
	"observer-patch/internal/patch"
	"observer-patch/internal/proof"
)

// Spec is what a bundle is made from.
type Spec struct {
	// Inputs are the patch and the release's files. Without the unpatched compile, nothing is proven.
	build.Inputs
	// Foreign is set when Tree is somebody else's patch.
	Foreign bool
	// Theirs is somebody's patch that Tree has beside this tool's; nil for none.
	Theirs *patch.Theirs
	// Diff is the file that goes into the bundle.
	Diff []byte
	// Sources are the artifacts that Upstream came from; empty for git and folders.
	Sources []maven.Artifact
	// Tool is the version of the tool that makes the bundle, or made it.
	Tool string
	// SignKey signs the sums when it is not empty.
	SignKey string
	// Outputs are the locked results.
	Outputs Outputs
	// Compiled, when set, is called when the jars are written and the proof begins.
	Compiled func()

	// claimed is the provenance of the bundle that Verify makes again.
	claimed *Statement
}

// Make builds, proves and writes a bundle to dir. What fails leaves dir as it was.
func Make(ctx context.Context, s Spec, dir string) (b *Bundle, err error) {
	mayReplace := func() error {
		if _, err := os.Stat(filepath.Join(dir, ProvenanceFile)); err != nil {
			return exit.With(exit.Refused, fmt.Errorf("output %s has something in it that is not a bundle (no %s); remove it or choose another with --out", dir, ProvenanceFile))
		}
		return nil
	}
	return b, outdir.Write(ctx, dir, mayReplace, func(tmp string) error {
		if b, err = fill(ctx, s, tmp); err == nil && s.SignKey != "" {
			err = signSums(ctx, tmp, s.SignKey)
		}
		return cmp.Or(err, settle(tmp))
	})
}

// settle fixes the modes of all files, whatever the umask, and syncs them to the disk.
func settle(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		file := filepath.Join(dir, e.Name())
		err = cmp.Or(err, os.Chmod(file, 0o644), outdir.Sync(file))
	}
	return err
}

// fill does the work in an empty folder.
func fill(ctx context.Context, s Spec, dir string) (*Bundle, error) {
	modules, unconfined, err := build.Overlay(ctx, s.Inputs)
	if len(unconfined) > 0 {
		s.Log.Warn("the compilers kept rights that they do not need, because this system cannot take them away: " + strings.Join(unconfined, ", "))
	}
	if err != nil {
		return nil, err
	}
	c, err := s.contents()
	if err != nil {
		return nil, err
	}
	c.Unconfined = unconfined
	paths := map[string]string{}
	for i := range modules {
		j, err := writeJar(&modules[i], s.artifact(modules[i].Name), c.properties(), dir)
		if err != nil {
			return nil, err
		}
		c.Jars = append(c.Jars, j)
		paths[modules[i].Name] = filepath.Join(dir, j.Name)
	}
	if s.Compiled != nil {
		s.Compiled()
	}
	b := &Bundle{Jars: c.Jars, Locked: c.locked()}
	if !s.SkipUnpatched {
		s.Log.Debug("prove")
		if err := proof.Links(modules, s.Inputs.Classpath); err != nil {
			return nil, err
		}
		if b.Verdict, err = proof.Prove(modules, paths, PropertiesEntry); err != nil {
			return nil, err
		}
	}
	if !s.Foreign {
		if b.MatchesLock, err = s.Outputs.Check(s.Target.String(), b.Locked); err != nil {
			return nil, err
		}
	}
	files, err := c.documents(c.asClaimed(b.Verdict))
	if err != nil {
		return nil, err
	}
	if files[NativesFile], err = nativesOf(c.Classpath); err != nil {
		return nil, err
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			return nil, err
		}
	}
	all, err := readFolder(dir)
	if err != nil {
		return nil, err
	}
	return b, os.WriteFile(filepath.Join(dir, SumsFile), formatSums(sumsOf(all)), 0o644)
}

// artifact returns the release's own jar of a module.
func (s Spec) artifact(module string) maven.Artifact {
	return build.JarOf(s.Classpath, module, s.Target.Scala)
}

// writeJar writes a module's changed jar under the release's own name, with the entry that describes the patch.
func writeJar(m *build.Module, from maven.Artifact, properties []byte, dir string) (Jar, error) {
	changes := jar.Changes{Put: map[string][]byte{PropertiesEntry: properties}, Remove: m.Changes.Remove}
	maps.Copy(changes.Put, m.Changes.Put)
	j := Jar{Name: from.Coordinates.File(), Module: m.Name, Release: from.SHA256}
	path := filepath.Join(dir, j.Name)
	report, err := jar.RewriteFile(path, from.Path, changes)
	if err != nil {
		return Jar{}, err
	}
	j.Replaced, j.Added, j.Removed = report.Replaced, report.Added, report.Removed
	content, err := os.ReadFile(path)
	j.SHA256 = digest(content)
	return j, err
}

// contents collects the content of the documents, before the jars are known.
func (s Spec) contents() (Contents, error) {
	body, err := s.Tree.Diff()
	if err != nil {
		return Contents{}, err
	}
	c := Contents{Spec: s, HookDigest: digest(body), JDK: JDK{Version: s.JDK.Version, Vendor: s.JDK.Vendor}}
	core, err := jar.Open(s.artifact("core").Path)
	if err != nil {
		return Contents{}, err
	}
	defer core.Close()
	var nerr, lerr error
	c.Notice, nerr = core.Read("NOTICE")
	c.License, lerr = core.Read("LICENSE")
	return c, errors.Join(nerr, lerr)
}

// documents returns every file of the bundle but jars and sums.
func (c Contents) documents(v *proof.Verdict) (map[string][]byte, error) {
	files := map[string][]byte{DiffFile: c.Diff, ChangesFile: c.changes(), LicenseFile: c.License, NoticeFile: c.notice()}
	for name, make := range map[string]func() ([]byte, error){SBOMFile: c.sbom, ProvenanceFile: c.provenance} {
		text, err := make()
		if err != nil {
			return nil, err
		}
		files[name] = text
	}
	page, err := v.Page(c.Target.String())
	if err != nil {
		return nil, err
	}
	files[ProofPage] = page
	if v != nil {
		if files[ProofFile], err = writeJSON(v); err != nil {
			return nil, err
		}
	}
	return files, nil
}
