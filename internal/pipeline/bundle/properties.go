package bundle

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"observer-patch/internal/upstream/versions"
)

// NoticeEntry is the jar entry that lists the modified files when a user builds the jars from a patched source tree.
// The list cannot go in the NOTICE entry, because upstream's build copies that entry from a file that some source trees
// lack.
const NoticeEntry = "META-INF/NOTICE-observer-patch"

const resourceDir = "/src/main/resources/"

// properties returns the content of [PropertiesEntry] for the bundle's jars.
func (c Contents) properties() []byte {
	// Rewording this line changes the bytes of every jar, and so every digest in outputs.lock.
	const comment = "# observer-patch for Apache Kafka: this jar was changed, see NOTICE and CHANGES.md of its bundle\n"
	return []byte(comment + c.describePatch("scala="+c.Target.Scala))
}

// describePatch returns the key=value lines of [PropertiesEntry]. build is the line that says how the jar was compiled.
func (c Contents) describePatch(build string) string {
	var b strings.Builder
	if c.CustomPatch {
		fmt.Fprintf(&b, "patch=foreign\n")
	} else {
		fmt.Fprintf(&b, "generation=%d\nprofile=%s\n", versions.Generation, c.Target.Profile)
	}

	fmt.Fprintf(&b, "mode=%s\nrelease=%s\n%s\nhooks=%s\nhooks.sha256=%s\n",
		c.Target.Mode, c.Target.Release, build, strings.Join(c.Tree.Hooks(), ","), c.PatchDigest)
	if len(c.ExtraPatches) > 0 {
		fmt.Fprintf(&b, "extra.patches=%s\n", strings.Join(c.ExtraPatches.Names(), ","))
	}

	var artifacts []string
	for _, module := range c.Modules() {
		artifacts = append(artifacts, versions.ModuleAt(module).Artifact)
	}

	slices.Sort(artifacts)
	fmt.Fprintf(&b, "artifacts=%s\n", strings.Join(artifacts, ","))
	return b.String()
}

// TreeResources returns resource files to add to a patched source tree, keyed by path. They make any build of that tree
// include [PropertiesEntry] and [NoticeEntry] in the jar of each patched module. The line "built=elsewhere" marks such
// jars as not verified by this tool.
func (c Contents) TreeResources() map[string][]byte {
	properties := "# observer-patch for Apache Kafka: this jar was built from patched sources, see " +
		path.Base(NoticeEntry) + "\n" + c.describePatch("built=elsewhere")
	var notice strings.Builder
	notice.WriteString("MODIFIED: this is not a release of the upstream project. It was built from the sources of\n")
	fmt.Fprintf(&notice, "upstream Kafka %s with changes to these files:\n\n", c.Target.Release)
	c.writeModifications(&notice)
	notice.WriteString("\nUpstream's own NOTICE and LICENSE apply unchanged.\n\n")
	c.writeAttribution(&notice)

	files := map[string][]byte{}
	for _, module := range c.Modules() {
		files[module+resourceDir+PropertiesEntry] = []byte(properties)
		files[module+resourceDir+NoticeEntry] = []byte(notice.String())
	}
	return files
}

// IsTreeResource reports whether a path in upstream's tree is one of [Contents.TreeResources].
func IsTreeResource(name string) bool {
	_, entry, _ := strings.Cut(name, resourceDir)
	return entry == PropertiesEntry || entry == NoticeEntry
}
