package pipeline

import (
	"context"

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
