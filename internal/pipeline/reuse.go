package pipeline

import (
	"crypto/sha256"
	"os"
	"path/filepath"

	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/safefs/outdir"
	"observer-patch/internal/upstream/cache"
)

// compiled is what the cache keeps of a build that has passed the Verify stage. A later build makes its jars from these
// classes, and repeats every check that needs no JVM.
type compiled struct {
	Direct        compile.Result
	Gradle        compile.GradleRun
	GradleClasses int
	GradleLog     []byte
}

// compileRecord identifies the inputs of the compilers. It is nil if the build must not be reused, as is the case for a
// directory of sources, in which any file can change.
func (b *Build) compileRecord() cache.Record {
	if !b.config.Reuse || b.config.Upstream.Dir != "" {
		return nil
	}
	record := cache.Record{
		"compiled", cache.Program(), b.Name(), b.Source.Commit, b.Source.Jars, b.Commit, b.Sources, sha256.Sum256(b.Diff),
		b.CatalogDigest, b.Order, b.Classpath, b.ExtraClasspath, b.Scalac, b.JDK,
	}
	for _, extra := range b.ExtraPatches {
		record = append(record, extra.Name, extra.SHA256())
	}
	if b.crossCheck == nil {
		return record
	}
	compiler, err := b.gradleCompiler()
	if err != nil {
		return nil
	}
	return append(record, compiler.Installations())
}

// reuse takes the place of the compilers, if the cache has their results.
func (b *Build) reuse() error {
	var earlier compiled
	if record := b.compileRecord(); record == nil || !record.Load(&earlier) {
		return nil
	}
	b.Reused, b.direct, b.Gradle, b.GradleClasses = true, &earlier.Direct, earlier.Gradle, earlier.GradleClasses
	if b.crossCheck == nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(b.crossCheck.LogFile), 0o755); err != nil {
		return err
	}
	return outdir.WriteFile(b.crossCheck.LogFile, earlier.GradleLog)
}

// keepForReuse stores the results of the compilers, unless Gradle has failed in a way that may not happen again.
func (b *Build) keepForReuse() {
	record := b.compileRecord()
	if record == nil || b.Reused {
		return
	}
	result := compiled{Direct: *b.direct, Gradle: b.Gradle, GradleClasses: b.GradleClasses}
	if b.crossCheck != nil {
		var err error
		result.GradleLog, err = os.ReadFile(b.crossCheck.LogFile)
		if err != nil || !b.Gradle.Ran() || b.Source.HasBuild != (b.Gradle.Build == compile.TreeBuild) {
			return
		}
	}
	record.Save(result)
}
