package recoverycmd_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

// A note is state that observerctl stores in the cluster's dynamic configuration. TestUntrustedNotes in package state
// covers the ways in which a note can be invalid.
func TestABadNoteChangesNothingAndHasAWayOut(t *testing.T) {
	for name, note := range map[string]string{
		"the recovery note has a newer format version": `recovery v2:{}`,
		"a relative path": `recovery v1:{"exports":[{"dir":"../etc"}]}`,
		"the note about salvaged files has a newer format version": `settled v2:[]`,
	} {
		t.Run(name, func(t *testing.T) {
			ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
				noteName, text, _ := strings.Cut(note, " ")
				key := kafka.NotePrefix + noteName + ".0"
				c.SetDefault(key, text)

				c.ForbidChanges()
				c.Run(exit.Failed, "status", key)
				c.Run(exit.Failed, "failover --to d --fenced --yes", key)
				suggested := c.Advised(exit.Failed, "salvage --yes").Error.Suggested
				c.Intercept(nil)

				require.Len(c.T, suggested, 1)
				c.Expect(exit.Done, suggested[0].Args(advice.Connection{}))
				c.Run(exit.Done, "status")
				require.Equal(c.T, map[string]string{key: text}, savedNote(c.T))
			})
		})
	}
}

func savedNote(t *testing.T) (configs map[string]string) {
	files, err := filepath.Glob("note-*.json")
	require.NoError(t, err)
	require.Len(t, files, 1)

	content, err := os.ReadFile(files[0])
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(content, &configs))
	return configs
}

// A failover lowers min.insync.replicas, and salvage restores it, unless the topic was recreated in between.
func TestARestoreLeavesANewTopicOfTheSameNameAlone(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Kill(1, 2, 3)
		c.Run(exit.Done, "failover --to d --fenced")
		c.Start(1, 2, 3)
		c.DeleteTopic("orders")
		c.CreateTopic("orders", 1, []int32{4, 1, 2, 3})
		c.SetTopicConfig("orders", kafka.MinISRKey, "1")

		require.Nil(c.T, c.Advised(exit.Done, "salvage").Recovery)
		require.Equal(c.T, "1", c.TopicConfigs("orders")[kafka.MinISRKey])
	})
}

// The topic inherited min.insync.replicas=3 before the failover, and the default is now 1. Salvage must restore 3.
func TestARestoreNeverFallsBackToALowerDefault(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.SetDefault(kafka.MinISRKey, "3")
		c.Kill(1, 2, 3)
		c.Run(exit.Done, "failover --to d,e --fenced")
		c.SetDefault(kafka.MinISRKey, "1")
		c.Start(1, 2, 3)

		c.Run(exit.Done, "salvage")
		require.Equal(c.T, "3", c.TopicConfigs("orders")[kafka.MinISRKey])
	})
}
