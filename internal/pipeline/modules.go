package pipeline

import (
	"io/fs"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/release"
)

// requireModuleSources refuses a patch to an unpinned module that the source tree lacks. A tree from git has all
// modules, so such a patch can be applied to it, though not compiled.
func (b *Build) requireModuleSources() error {
	if b.scope() != upstream.AllModules {
		return nil
	}

	diff := b.ExtraPatches.Text()
	if custom := b.config.CustomPatch; custom != nil {
		diff = custom.Text
	}

	changed := compile.ModulesIn(diff)
	for _, m := range b.config.Upstream.Lock.UnpinnedModules(b.Target.Release.String()) {
		if _, err := fs.Stat(b.Source.FS, m.Dir+"/src/main"); err != nil && slices.Contains(changed, m.Dir) {
			return unpinnedError(b.Target.Release, m)
		}
	}
	return nil
}

// requireModuleJars refuses a patch to an unpinned module, and warns that dependents in such modules are not found.
func (b *Build) requireModuleJars() error {
	var unpinned []string
	for _, m := range b.config.Upstream.Lock.UnpinnedModules(b.Target.Release.String()) {
		if slices.ContainsFunc(b.Tree.Files, func(f patch.File) bool { return strings.HasPrefix(f.Path, m.Dir+"/src/") }) {
			return unpinnedError(b.Target.Release, m)
		}
		unpinned = append(unpinned, m.Dir)
	}

	if len(unpinned) > 0 && len(b.ExtraPatches) > 0 {
		b.Log.Warn("versions.lock lacks modules outside the broker; they are neither checked nor recompiled "+
			"if an extra patch changes a constant or signature that they use", "modules", strings.Join(unpinned, ", "))
	}
	return nil
}

func unpinnedError(r release.Release, m release.Module) error {
	reason := "its jar, its sources or a dependency was unavailable from Maven when the release was locked"
	command := "sentinel --data . --add --until check --version " + r.String()
	if r.Status == release.Untested {
		reason = "the release is untested"
		command = "sentinel discover --data . --add --until proof"
	}
	return errkind.Refused.Errorf("the patch changes %s, but versions.lock does not pin %s for Kafka %s: %s\n"+
		"To pin it, run 'observer-patch %s' in a clone of observer-patch, then 'make build'.\n"+
		"Brokers do not need this module: for them, remove its files from the patch", m.Dir, m.Artifact, r, reason, command)
}
