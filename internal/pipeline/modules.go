package pipeline

import (
	"io/fs"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/versions"
)

// requireModuleSources refuses a patch to an unpinned module if the source tree lacks that module. A module is unpinned
// if versions.lock has no digests for its jars. A git checkout contains all modules, so it passes this check, and the
// patch can be applied but not compiled.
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

// requireModuleJars refuses a patch to an unpinned module. It also warns that unpinned modules are not checked for code
// that depends on what the user's patches change.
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

func unpinnedError(r versions.Release, m versions.Module) error {
	reason := "its jar, its sources or a dependency was unavailable from Maven when versions.lock was written"
	command := "sentinel --data . --add --until check --version " + r.String()
	if r.Status == versions.Untested {
		reason = "this Kafka version is untested"
		command = "sentinel discover --data . --add --until proof"
	}
	return errkind.Refused.Errorf("the patch changes %s, but versions.lock does not pin %s for Kafka %s: %s\n"+
		"To pin it, run 'observer-patch %s' in a clone of observer-patch, then 'make build'.\n"+
		"Brokers do not need this module. If you only run brokers, remove its files from the patch",
		m.Dir, m.Artifact, r, reason, command)
}
