// Package compat_test checks that JSON output, recipes and stored state stay backward compatible, as "What stays
// compatible" in the reference promises. Golden files cannot check this, because 'make update' rewrites them.
//
// testdata/formats lists the fields of each format, and 'make update' only adds to those lists. testdata/0.1.0 contains
// state that was stored by release 0.1.0, and is never rewritten.
package compat_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/golden"
)

const listDir = "testdata/formats"

// formats maps the name of each field list in testdata/formats to its key in [source.documents]. After renaming or
// moving a Go type, change only the map's value.
var formats = map[string]string{
	"output-accept-loss":         "observerctl: observerctl.AcceptLossOutcome",
	"output-anchors-check":       "maintaincmd: []maintaincmd.anchorRow",
	"output-anchors-explain":     "maintaincmd: []sentinel.Drift",
	"output-build":               "buildcmd: []buildcmd.buildResult",
	"output-cluster-change":      "observerctl: observerctl.Outcome",
	"output-context-list":        "observerctl: []observerctl.contextRow",
	"output-doctor":              "deploycmd: deploycmd.diagnosis",
	"output-generate":            "buildcmd: []buildcmd.generateResult",
	"output-image":               "deploycmd: deploycmd.imageResult",
	"output-install":             "deploycmd: []host.Jar",
	"output-lag":                 "observerctl: []status.ReplicaLag",
	"output-elect":               "observerctl: observerctl.ElectOutcome",
	"output-recovery":            "recoverycmd: recoverycmd.Outcome",
	"output-release":             "deploycmd: recipe.Result",
	"output-sentinel":            "maintaincmd: sentinel.Report",
	"output-sentinel-advisories": "maintaincmd: advisory.Proposal",
	"output-sentinel-recipe":     "maintaincmd: []recipe.Finding",
	"output-smoke":               "democmd: smoke.Result",
	"output-status":              "observerctl: status.Report",
	"output-status-can-restart":  "observerctl: status.RestartCheck",
	"output-tarball":             "deploycmd: archive.Result",
	"output-verify-artifact":     "buildcmd: buildcmd.artifactResult",
	"output-verify-bundle":       "buildcmd: []buildcmd.passedCheck",
	"output-versions":            "buildcmd: []buildcmd.versionInfo",

	"watch-events":        "watch: log attributes",
	"watch-events-broker": "watch: map[string]any",
	"watch-state":         "watch: watch.storedState",

	"note-report":       "store: store.Findings",
	"note-layout":       "layout: layout.Layout",
	"note-recovery":     "state: state.boundState",
	"note-switchover":   "roles: roles.SwitchoverRequest",
	"note-election":     "operate: operate.Election",
	"note-promotions":   "operate: operate.Promotions",
	"note-failback":     "operate: operate.Failback",
	"note-settled":      "state: []string",
	"note-lost-commits": "operate: []coordinator.Key",

	"contexts":        "contexts: contexts.File",
	"export-manifest": "export: export.Segment",
	"quorum-origin":   "quorum: quorum.origin",
	"recipe":          "recipe: recipe.Recipe",
	"recipe-lock":     "recipe: recipe.Lock",
	"rollback-plan":   "operate: layout.File",
}

var inYAML = []string{"contexts", "recipe", "recipe-lock"}

const notYetStable = "the JSON of the recovery commands is not yet stable"

// unstableParts lists the types whose JSON is not yet stable, although stable formats embed them. The field lists omit
// their fields.
var unstableParts = []string{
	"recovery.Result", "failover.Elected", "failover.Rehearsal", "salvage.Salvaged", "state.Outstanding", "export.Copy",
}

// unpromised maps each document without a compatibility promise to the reason for that.
var unpromised = map[string]string{
	"recoverycmd: recoverycmd.QuorumOutcome": notYetStable,
	"recoverycmd: store.Report":              notYetStable,
	"export: export.line":                    notYetStable,

	"store: map[string]string":  "'salvage forget' saves cluster defaults as they are",
	"cli: []T":                  "PrintRows passes on its argument",
	"cli: any":                  "EncodeJSON passes on its argument",
	"democmd: []demo.NodeState": "everything about demo can change",
	"democmd: demo.State":       "everything about demo can change",
	"deploycmd: []table.Row":    "doctor prints these rows only as a table",
	"kafka: any":                "stored cluster state is listed under the type that it is decoded into",
	"kafka: kmsg.Request":       "the debug log is for people",
	"recipe: string":            "'release init' quotes the values of a recipe",
	"state: state.State":        "a copy in memory",
	"store: map[string]any":     "stored cluster state is listed under the type that it is decoded into",
}

func TestFormats(t *testing.T) {
	product := loadSource(t)

	t.Run("every serialized type is listed", func(t *testing.T) {
		found := lo.Keys(product.documents)
		listed := append(lo.Values(formats), lo.Keys(unpromised)...)
		unknown := lo.Without(found, listed...)
		gone := lo.Without(listed, found...)
		assert.Empty(t, unknown, "add each new document to formats and run 'make update', or give a reason in unpromised")
		assert.Empty(t, gone, "nothing serializes these types; if one was renamed or moved, change its row")
	})

	t.Run("every field list belongs to a format", func(t *testing.T) {
		lists, err := os.ReadDir(listDir)
		require.NoError(t, err)
		for _, list := range lists {
			name := strings.TrimSuffix(list.Name(), ".txt")
			assert.True(t, lo.HasKey(formats, name), "%s must stay compatible; restore its row in formats", name)
		}
	})

	for _, name := range slices.Sorted(maps.Keys(formats)) {
		t.Run(name, func(t *testing.T) {
			parts := product.documents[formats[name]]
			require.NotEmpty(t, parts, "nothing serializes %q; put the type's current name in formats", formats[name])

			present := &shape{source: product, tag: "json"}
			if slices.Contains(inYAML, name) {
				present.tag = "yaml"
			}
			for _, part := range parts {
				present.add("", part, "")
			}
			checkList(t, filepath.Join(listDir, name+".txt"), lo.Uniq(present.lines))
		})
	}
}

// checkList checks that every field in the list at path is still present. With -update, it adds new fields, but only if
// none is missing. Otherwise, it would also add the new name of a field that was renamed by mistake.
func checkList(t *testing.T, path string, present []string) {
	text, err := os.ReadFile(path)
	if !os.IsNotExist(err) {
		require.NoError(t, err)
	}
	promised := lo.Without(strings.Split(string(text), "\n"), "")

	// An optional field may become mandatory, because that cannot break a reader.
	broken := lo.Reject(promised, func(line string, _ int) bool {
		return lo.Some(present, []string{line, strings.TrimSuffix(line, optional)})
	})
	added := lo.Without(present, promised...)
	if len(broken) > 0 {
		t.Fatalf("%s promises what the code no longer has:\n\t%s\nNew in the code: %q\n"+
			"Scripts or stored state rely on these lines; see \"What stays compatible\" in the reference. Restore them, and "+
			"add a field instead. Delete a line by hand only if no release has had it, or for a new major version.",
			path, strings.Join(broken, "\n\t"), added)
	}

	all := slices.Sorted(slices.Values(slices.Concat(promised, added)))
	golden.Assert(t, path, strings.Join(all, "\n")+"\n")
}
