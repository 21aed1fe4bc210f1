package bundle

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/pipeline/proof"
	"observer-patch/internal/upstream/maven"
)

// RepackJars copies the published jar of each module to dir, replacing the original classes with the compiled ones. It
// sets Jars, Notice and License.
func (c *Contents) RepackJars(modules []compile.Module, dir string) error {
	for _, module := range modules {
		j, err := writeJar(&module, c.Jar(module.Name), c.properties(), dir)
		if err != nil {
			return err
		}
		c.Jars = append(c.Jars, j)
	}

	core, err := jar.Open(c.Jar("core").Path)
	if err != nil {
		return err
	}
	defer core.Close()

	if c.Notice, err = core.Read("NOTICE"); err != nil {
		return err
	}

	c.License, err = core.Read("LICENSE")
	return err
}

// JarPaths returns the files that RepackJars wrote, by module.
func (c Contents) JarPaths() map[string]string {
	paths := map[string]string{}
	for _, j := range c.Jars {
		paths[j.Module] = j.Path
	}
	return paths
}

// Render returns the content of every file of the bundle by name, except for the signature.
func (c Contents) Render() (map[string][]byte, error) {
	files, err := c.documents(c.Verdict)
	if err != nil {
		return nil, err
	}
	if files[NativesFile], err = marshalJSON(c.Natives); err != nil {
		return nil, err
	}

	for _, j := range c.Jars {
		if files[j.Name], err = os.ReadFile(j.Path); err != nil {
			return nil, err
		}
	}

	files[SumsFile] = formatSums(sumsOf(files))
	return files, nil
}

// writeJar writes a module's patched jar to dir under its upstream name, adding [PropertiesEntry].
func writeJar(m *compile.Module, from maven.Artifact, properties []byte, dir string) (Jar, error) {
	changes := jar.Changes{Put: map[string][]byte{PropertiesEntry: properties}, Remove: m.Changes.Remove}
	maps.Copy(changes.Put, m.Changes.Put)
	j := Jar{Name: from.Coordinates.File(), Module: m.Name, Release: from.SHA256}
	j.Path = filepath.Join(dir, j.Name)
	report, err := jar.RewriteFile(j.Path, from.Path, changes)
	if err != nil {
		return Jar{}, err
	}

	j.Replaced = report.Replaced
	j.Added = report.Added
	j.Removed = report.Removed
	content, err := os.ReadFile(j.Path)
	j.SHA256 = digest(content)
	return j, err
}

// documents renders the diff, notices, SBOM, provenance and verification report.
func (c Contents) documents(verdict *proof.Verdict) (map[string][]byte, error) {
	files := map[string][]byte{
		DiffFile:    c.Diff,
		ChangesFile: c.changes(),
		LicenseFile: c.License,
		NoticeFile:  c.notice(),
		ProofPage:   verdict.Page(c.Target.String()),
	}

	var err error
	if files[SBOMFile], err = c.sbom(); err != nil {
		return nil, err
	}
	if files[ProvenanceFile], err = c.provenance(); err != nil {
		return nil, err
	}
	files[ProofFile], err = marshalJSON(verdict)
	return files, err
}

// components returns the broker's class path, followed by the upstream jars of the other patched modules.
func (c Contents) components() []maven.Artifact {
	list := slices.Clone(c.Classpath)
	for _, j := range c.Jars {
		if a := c.Jar(j.Module); slices.Contains(c.ExtraClasspath, a) {
			list = append(list, a)
		}
	}
	return list
}
