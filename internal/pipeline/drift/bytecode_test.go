package drift_test

import (
	"archive/zip"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/pipeline/drift"
	"observer-patch/test/framework/maventest"
)

const (
	barnPath = "metadata/src/main/java/farm/Barn.java"
	barn     = `package farm;
class Barn {
    int sleep(Shed shed) {
        shed.unused();
        return 0;
    }
    void wake() { }
}
class Shed {
    int hens;
    java.util.List<String> names() { return null; }
    void lock() { }
    void feed() { }
    void unused() { }
}
class Yard { }
class Fox { }
interface Alarm { default void ring() { } }
`
	hunk = `        shed.lock();
        Runnable later = shed::feed;
        Object all = new farm.Fox[shed.hens + shed.names().size()];
        later = () -> new Alarm() { public void ring() { } };
`
	hunkLine = 5
)

func TestCheckBytecode(t *testing.T) {
	server, err := compile.Start(t.Context(), maventest.JDK(t), nil)
	require.NoError(t, err)
	defer func() {
		_, err := server.Stop()
		assert.NoError(t, err)
	}()
	build := func(t *testing.T, text string) compile.Output {
		t.Helper()
		out, err := server.Compile(t.Context(), compile.Unit{
			Files:   []compile.Source{{Path: barnPath, Text: []byte(text)}},
			Options: compile.Options{JavaFlags: []string{"-g"}},
		})
		require.NoError(t, err)
		return out
	}
	patched := strings.Replace(barn, "        return 0;", hunk+"        return 0;", 1)
	edit := patch.Edit{
		Owner:    "lock",
		OldLines: patch.Lines{First: hunkLine},
		NewLines: patch.Lines{First: hunkLine, Count: strings.Count(hunk, "\n")},
	}
	unpatched := build(t, barn)
	module := compile.Module{
		Files:     []patch.File{{Path: barnPath, Before: []byte(barn), After: []byte(patched), Edits: []patch.Edit{edit}}},
		Unpatched: &unpatched,
		Patched:   build(t, patched),
	}

	tests := []struct {
		name        string
		replace     []string // pairs of old and new text
		wantSymbol  string
		wantOutcome drift.Outcome
	}{
		{name: "nothing changes"},
		{name: "upstream's own call beside the hook changes", replace: []string{"unused", "other"}},
		{name: "a method without a hook is renamed", replace: []string{"wake", "rise"}},
		{name: "the hooked method gains a parameter", replace: []string{"(Shed shed)", "(long hours, Shed shed)"}},
		{
			name: "a method moves to a superclass",
			replace: []string{
				"class Shed {", "class Shed extends Yard {",
				"void lock() { }", "",
				"Yard { }", "Yard { void lock() { } }",
			},
		},
		{
			name:        "the hooked method is renamed",
			replace:     []string{"sleep", "rest"},
			wantSymbol:  "farm.Barn.sleep",
			wantOutcome: drift.Gone,
		},
		{
			name:        "the hooked method moves to a superclass",
			replace:     []string{"class Barn {", "class Barn extends Hut { }\nclass Hut {"},
			wantSymbol:  "farm.Barn.sleep",
			wantOutcome: drift.Gone,
		},
		{
			name:        "the hooked method has another result",
			replace:     []string{"int sleep", "long sleep"},
			wantSymbol:  "farm.Barn.sleep",
			wantOutcome: drift.Changed,
		},
		{
			name:        "the hooked method loses a parameter",
			replace:     []string{"(Shed shed) {", "() { Shed shed = null;"},
			wantSymbol:  "farm.Barn.sleep",
			wantOutcome: drift.Changed,
		},
		{
			name:        "the hooked method becomes static",
			replace:     []string{"int sleep", "static int sleep"},
			wantSymbol:  "farm.Barn.sleep",
			wantOutcome: drift.Changed,
		},
		{
			name:        "a called method gains a parameter",
			replace:     []string{"lock()", "lock(int key)"},
			wantSymbol:  "farm.Shed.lock",
			wantOutcome: drift.Changed,
		},
		{
			name:        "a called method becomes private",
			replace:     []string{"void lock", "private void lock"},
			wantSymbol:  "farm.Shed.lock",
			wantOutcome: drift.Changed,
		},
		{
			name:        "the target of a method reference is gone",
			replace:     []string{"feed", "water"},
			wantSymbol:  "farm.Shed.feed",
			wantOutcome: drift.Gone,
		},
		{
			name:        "a field has another type",
			replace:     []string{"int hens", "long hens"},
			wantSymbol:  "farm.Shed.hens",
			wantOutcome: drift.Changed,
		},
		{
			name:        "only a type argument changes",
			replace:     []string{"<String>", "<Long>"},
			wantSymbol:  "farm.Shed.names",
			wantOutcome: drift.Changed,
		},
		{
			name:        "a class is gone",
			replace:     []string{"Fox", "Wolf"},
			wantSymbol:  "farm.Fox",
			wantOutcome: drift.Gone,
		},
		{
			name:        "an overridden method is gone",
			replace:     []string{"ring()", "buzz()"},
			wantSymbol:  "farm.Alarm.ring",
			wantOutcome: drift.Gone,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			next := build(t, strings.NewReplacer(test.replace...).Replace(barn))

			findings, err := drift.CheckBytecode([]compile.Module{module}, jarOf(t, unpatched), jarOf(t, next))
			require.NoError(t, err)
			breaks := map[string]drift.Outcome{}
			for _, finding := range (drift.Bytecode{Findings: findings}).Breaks() {
				breaks[finding.Title()] = finding.Outcome
			}
			want := map[string]drift.Outcome{}
			if test.wantSymbol != "" {
				want[test.wantSymbol] = test.wantOutcome
			}
			assert.Equal(t, want, breaks)
		})
	}

	t.Run("a class may change its package, unless the patch names it", func(t *testing.T) {
		elsewhere := build(t, strings.Replace(barn, "package farm", "package field", 1))
		next := compile.Output{Classes: maps.Clone(unpatched.Classes)}
		for _, class := range []string{"Shed.class", "Fox.class"} {
			delete(next.Classes, "farm/"+class)
			next.Classes["field/"+class] = elsewhere.Classes["field/"+class]
		}
		next.Classes["farm/Barn.class"] = elsewhere.Classes["field/Barn.class"] // takes a field.Shed

		findings, err := drift.CheckBytecode([]compile.Module{module}, jarOf(t, unpatched), jarOf(t, next))
		require.NoError(t, err)
		breaks := drift.Bytecode{Findings: findings}.Breaks()
		require.Len(t, breaks, 1)
		assert.Equal(t, "farm.Fox", breaks[0].Title())
	})

	t.Run("another class with the same simple name is no successor", func(t *testing.T) {
		twin := build(t, strings.Replace(barn, "package farm", "package field", 1))
		stranger := build(t, "package field; class Shed { void lock() { } void paint() { } }")
		with := func(out, namesake compile.Output) compile.Output {
			classes := maps.Clone(out.Classes)
			classes["field/Shed.class"] = namesake.Classes["field/Shed.class"]
			return compile.Output{Classes: classes}
		}
		deleted := compile.Output{Classes: maps.Clone(unpatched.Classes)}
		delete(deleted.Classes, "farm/Shed.class")
		for name, releases := range map[string][2]compile.Output{
			"it has other members": {unpatched, with(deleted, stranger)},
			"it had them before":   {with(unpatched, twin), with(deleted, twin)},
		} {
			findings, err := drift.CheckBytecode([]compile.Module{module}, jarOf(t, releases[0]), jarOf(t, releases[1]))
			require.NoError(t, err)
			var gone []string
			for _, finding := range (drift.Bytecode{Findings: findings}).Breaks() {
				gone = append(gone, finding.Title())
			}
			assert.Contains(t, gone, "farm.Shed.lock", name)
		}
	})

	t.Run("a change is shown as Java", func(t *testing.T) {
		next := build(t, strings.Replace(barn, "<String>", "<Long>", 1))
		findings, err := drift.CheckBytecode([]compile.Module{module}, jarOf(t, unpatched), jarOf(t, next))
		require.NoError(t, err)
		breaks := drift.Bytecode{Findings: findings}.Breaks()
		require.Len(t, breaks, 1)
		assert.Equal(t, []string{"non-public java.util.List<Long> names()"}, breaks[0].Now)
	})

	t.Run("a method in another package is no longer public", func(t *testing.T) {
		public := build(t, strings.Replace(barn, "void lock", "public void lock", 1))
		user := module
		user.Files = []patch.File{module.Files[0]}
		user.Files[0].Path = "metadata/src/main/java/other/Barn.java"

		findings, err := drift.CheckBytecode([]compile.Module{user}, jarOf(t, public), jarOf(t, unpatched))
		require.NoError(t, err)
		breaks := drift.Bytecode{Findings: findings}.Breaks()
		require.Len(t, breaks, 1)
		assert.Equal(t, "farm.Shed.lock", breaks[0].Title())
	})

	t.Run("a corrupt class is an error, not a finding", func(t *testing.T) {
		corrupt := compile.Output{Classes: map[string][]byte{"farm/Shed.class": []byte("corrupt")}}
		_, err := drift.CheckBytecode([]compile.Module{module}, jarOf(t, unpatched), jarOf(t, corrupt))
		require.ErrorContains(t, err, "farm/Shed.class")
	})
}

// jarOf returns a class path that has the classes.
func jarOf(t *testing.T, out compile.Output) []string {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "farm.jar"))
	require.NoError(t, err)
	archive := zip.NewWriter(file)
	for name, class := range out.Classes {
		entry, err := archive.Create(name)
		require.NoError(t, err)
		_, err = entry.Write(class)
		require.NoError(t, err)
	}
	require.NoError(t, archive.Close())
	require.NoError(t, file.Close())
	return []string{file.Name()}
}
