package pipeline

import (
	"bytes"
	"context"
	"io/fs"
	"path/filepath"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/source"
	"observer-patch/internal/upstream/versions"
)

// Sources returns the source tree of a Kafka version, with every module that the configured patches affect.
func (p *Pipeline) Sources(ctx context.Context, r versions.Release) (*source.Tree, error) {
	return p.Upstream.Sources(ctx, r, p.Scope(r))
}

// Scope returns the modules that the configured patches can affect in a Kafka version.
func (p *Pipeline) Scope(r versions.Release) upstream.Scope {
	switch {
	case len(p.ExtraPatches) > 0:
		return upstream.AllModules
	case p.CustomPatch != nil:
		return upstream.ScopeOf(r, compile.ModulesIn(p.CustomPatch.Text)...)
	case p.Repair:
		return max(upstream.BrokerModules, upstream.ScopeOf(r, p.Catalog.Modules(r)...))
	}
	return upstream.ScopeOf(r, p.Catalog.Modules(r)...)
}

func (b *Build) scope() upstream.Scope { return b.config.Scope(b.Target.Release) }

// requireLF rejects a checkout whose line endings were converted, as git does by default on Windows. The anchors would
// match, but the files would differ from the locked sources, and Gradle's wrapper script would not run.
func (b *Build) requireLF() error {
	if len(b.Source.Jars) > 0 {
		return nil
	}

	var names []string
	for _, f := range b.config.Catalog.For(b.Target) {
		names = append(names, f.Path)
	}
	for _, name := range append(names, "gradlew") {
		text, _ := fs.ReadFile(b.Source.FS, name) // a missing file is reported where it is needed
		if bytes.Contains(text, []byte("\r\n")) {
			return errkind.Invalid.Errorf("%s has CRLF line endings, but Kafka's sources have LF; clone the repository "+
				"again with 'git clone -c core.autocrlf=false -c core.eol=lf', or convert its files with dos2unix",
				filepath.Join(b.config.Upstream.Dir, name))
		}
	}
	return nil
}
