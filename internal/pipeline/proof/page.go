package proof

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"

	"observer-patch/internal/jvm/classfile"
)

// Page renders the verification result as PROOF.md, the human-readable report in a bundle.
func (v *Verdict) Page(target string) []byte {
	var b strings.Builder
	fmt.Fprintf(&b, "# Proof of %s\n\n", target)

	fmt.Fprintf(&b, "Level: %s.\n\n", v.DescribeLevel())
	if names := v.Unreproduced(); len(names) > 0 {
		fmt.Fprintf(&b, "These classes, or classes nested in them, have the level %s. That their sources are the release's "+
			"rests on the digests\nin versions.lock, not on the next sentence:\n\n- `%s`\n\n",
			SameCompiler, strings.Join(names, "`\n- `"))
	}

	b.WriteString("Compiled without the patch, the same files yield identical or equivalent classes. " +
		"Compiled with the patch, only the entries below\n" +
		"differ from the release's jars, and each changed method belongs to a change of the patch. " +
		"Entries for which no change is\nnamed were compiled again together with changed ones, and do the same.\n")
	var tools []string
	for _, t := range v.Toolchain {
		tools = append(tools, t.Javac)
		if t.Scalac != "" {
			tools = append(tools, "scalac "+t.Scalac)
		}
	}

	slices.Sort(tools)
	fmt.Fprintf(&b, "Compilers: %s.\n", strings.Join(slices.Compact(tools), ", "))
	if v.Gradle.Ran() {
		fmt.Fprintf(&b, "Gradle %s compiled the same sources with the %s build, and its classes agree.\n",
			v.Gradle.Version, v.Gradle.Build)
	} else {
		b.WriteString("Gradle did not run, so the classes were not compared with a second build.\n")
	}

	for _, m := range v.Modules {
		m.page(&b)
	}
	return []byte(b.String())
}

// describeLevel describes how a class that was compiled without the patch differs from the published class.
func describeLevel(l classfile.Level) string {
	if l == classfile.Idioms {
		return "equivalent but for known differences between compilers"
	}
	return l.String()
}

func (m Module) page(b *strings.Builder) {
	fmt.Fprintf(b, "\n## %s (module %s)\n\n", m.Jar, m.Module)
	counts := map[classfile.Level]int{}
	for _, c := range m.Unpatched {
		counts[c.Level]++
	}

	fmt.Fprintf(b, "Compiled without the patch: %d classes", len(m.Unpatched))
	for _, l := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(b, ", %d %s", counts[l], describeLevel(l))
	}

	b.WriteString(".\n")
	for _, c := range m.Unpatched {
		if c.Level == classfile.Identical {
			continue
		}

		fmt.Fprintf(b, "- `%s`: %s", c.Entry, describeLevel(c.Level))
		for _, name := range slices.Sorted(maps.Keys(c.Idioms)) {
			fmt.Fprintf(b, ", %s x%d", name, c.Idioms[name])
		}

		if c.Debug {
			b.WriteString(", debug attributes differ")
		}
		b.WriteString("\n")
	}

	fmt.Fprintf(b, "\nEntries with the release's own content: %d (SHA-256 over them %s).\n\n%s\n",
		m.Entries.Identical, m.Entries.Digest, m.entryTable())
	if len(m.Methods) > 0 {
		fmt.Fprintf(b, "\n%s\n", m.methodTable())
	}
}

func (m Module) entryTable() string {
	w := table.NewWriter()
	w.AppendHeader(table.Row{"entry", "what", "changes"})
	add := func(what string, changes []Change) {
		for _, c := range changes {
			w.AppendRow(table.Row{"`" + c.Entry + "`", what, strings.Join(c.Owners, ", ")})
		}
	}

	add("replaced", m.Entries.Replaced)
	add("added", m.Entries.Added)
	add("removed", m.Entries.Removed)
	return w.RenderMarkdown()
}

func (m Module) methodTable() string {
	w := table.NewWriter()
	w.AppendHeader(table.Row{"class", "method", "what", "changes"})
	for _, c := range m.Methods {
		class := strings.TrimSuffix(c.Entry, ".class")
		w.AppendRow(table.Row{"`" + class + "`", "`" + c.Name + c.Desc + "`", c.Change, strings.Join(c.Owners, ", ")})
	}
	return w.RenderMarkdown()
}
