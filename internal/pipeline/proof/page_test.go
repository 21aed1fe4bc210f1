package proof

import (
	"testing"

	"observer-patch/internal/jvm/classfile"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/test/framework/golden"
)

// sampleVerdict returns a verdict that exercises every section of the page.
func sampleVerdict() *Verdict {
	return &Verdict{
		Level:     classfile.Idioms,
		Toolchain: []compile.Toolchain{{Javac: "javac 17.0.1"}, {Javac: "javac 17.0.1", Scalac: "2.13.1"}},
		Modules: []Module{
			{
				Module: "metadata",
				Jar:    "made-up-metadata-1.0.jar",
				Unpatched: []Class{
					{Entry: "a/A$In.class", Level: classfile.Equivalent, Debug: true},
					{
						Entry:  "a/A.class",
						Level:  classfile.Idioms,
						Idioms: map[string]int{"null-check": 2, "ldc-form": 11},
					},
					{Entry: "a/B.class", Level: classfile.Identical},
				},
				Entries: Entries{
					Identical: 12,
					Digest:    "0123abcd",
					Replaced: []Change{
						{Entry: "a/A.class", Owners: []string{"first-hook", "second-hook"}},
						{Entry: "a/B.class"},
					},
					Added: []Change{
						{Entry: "META-INF/made-up.properties"},
						{Entry: "a/New.class", Owners: []string{"new-file"}},
					},
					Removed: []Change{{Entry: "a/A$1.class", Owners: []string{"first-hook"}}},
				},
				Methods: []Method{
					{
						Entry:  "a/A.class",
						Name:   "first",
						Desc:   "(I)V",
						Change: "changed",
						Owners: []string{"first-hook", "second-hook"},
					},
					{
						Entry:  "a/A.class",
						Name:   "lambda$first$0",
						Desc:   "()Z",
						Change: "added",
						Owners: []string{"first-hook"},
					},
				},
			},
			{
				Module:    "core",
				Jar:       "made-up-core-1.0.jar",
				Unpatched: []Class{{Entry: "k/P.class", Level: classfile.Identical}},
				Entries:   Entries{Identical: 3, Digest: "4567ef", Replaced: []Change{{Entry: "k/P.class"}}},
			},
		},
	}
}

func TestPageGolden(t *testing.T) {
	page := sampleVerdict().Page("1.0-made-up")
	golden.Assert(t, "testdata/page.golden", string(page))
}
