package proof

import (
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

const (
	scalaPath = "core/src/main/scala/a/Duck.scala"
	birds     = `package a

trait Bird {
  def name: String = "bird"
}

trait Swimmer extends Bird

class Duck extends Swimmer
class Swan extends Swimmer
class Gull extends Swimmer
`
	hookLine = "  def greet(times: Long, whom: String): String = name + times + whom\n"
)

// scala compiles one Scala file with the compiler that versions.lock pins.
func (b fixture) scala(text string) compile.Output {
	b.t.Helper()
	u := compile.Unit{
		Module:  "core",
		Files:   []compile.Source{{Path: scalaPath, Text: []byte(text)}},
		Options: compile.Options{Scala: maventest.Lock(b.t).Releases["4.1.0"].Scalac["2.13"]},
	}
	for _, a := range maventest.Resolve(b.t.Context(), b.t, "4.1.0", "scalac/2.13", nil) {
		u.Options.Scalac = append(u.Options.Scalac, a)
		if a.Coordinates.Artifact == "scala-library" {
			u.Classpath = append(u.Classpath, a)
		}
	}
	out, err := b.compilers.Compile(b.t.Context(), u)
	require.NoError(b.t, err)
	return out
}

// Verification attributes each changed method to the part of the patch (hook) that caused it, called its owner. When a
// hook adds a method to a trait, scalac adds a forwarding method to every class that mixes in the trait. The hook must
// own those forwarders.
func TestMixinForwarderOwnership(t *testing.T) {
	tier.Shard(t, "pipeline")
	b := newFixture(t)
	const at = 4 // below "def name: String"
	lines := strings.SplitAfter(birds, "\n")
	patched := strings.Join(lines[:at], "") + hookLine + strings.Join(lines[at:], "")
	f := patch.File{
		Path:   scalaPath,
		Before: []byte(birds),
		After:  []byte(patched),
		Edits: []patch.Edit{
			{Owner: "greeting", OldLines: patch.Lines{First: at + 1}, NewLines: patch.Lines{First: at + 1, Count: 1}},
		},
	}
	unpatched := b.scala(birds)
	m := compile.Module{Name: "core", Files: []patch.File{f}, Unpatched: &unpatched, Patched: b.scala(patched)}
	o, err := attribute(m)
	require.NoError(t, err)
	assert.Empty(t, o.problems)
	assert.Equal(t, []string{"greeting"}, o.owners["a/Duck.class"])
	assert.Contains(t, o.methods, Method{
		Entry:  "a/Duck.class",
		Name:   "greet",
		Desc:   "(JLjava/lang/String;)Ljava/lang/String;",
		Change: "added",
		Owners: []string{"greeting"},
	})

	// A method that does more than forward has no owner.
	bad := m
	bad.Patched = b.scala(strings.NewReplacer(
		"Duck extends Swimmer",
		"Duck extends Swimmer { override def greet(times: Long, whom: String): String = super.greet(times + 1, whom) }",
		"Swan extends Swimmer", `Swan extends Swimmer { override def greet(times: Long, whom: String): `+
			`String = { println("hiss"); super.greet(times, whom) } }`,
		"Gull extends Swimmer",
		"Gull extends Swimmer { override def greet(times: Long, whom: String): String = name }").Replace(patched))
	o, err = attribute(bad)
	require.NoError(t, err)
	for _, class := range []string{"Duck", "Swan", "Gull"} {
		assert.Contains(t, strings.Join(o.problems, "\n"),
			"a/"+class+".class: method greet(JLjava/lang/String;)Ljava/lang/String; is added, but no hook is in its source")
	}
	// A forwarder also has no owner if no hook added the method that it forwards to.
	bad = m
	bad.Unpatched = &compile.Output{Classes: maps.Clone(m.Patched.Classes)}
	bad.Unpatched.Classes["a/Duck.class"] = m.Unpatched.Classes["a/Duck.class"]
	o, err = attribute(bad)
	require.NoError(t, err)
	assert.Contains(t, strings.Join(o.problems, "\n"), "method greet")
}
