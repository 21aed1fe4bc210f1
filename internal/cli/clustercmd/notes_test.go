package clustercmd_test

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
)

func TestABadNoteChangesNothingAndHasAWayOut(t *testing.T) {
	const recovery = `recovery {"topics":"AAAAAAAA",`
	for name, note := range map[string]string{
		"a newer version":       `recovery v2:{}`,
		"a newer field":         recovery + `"future":1}`,
		"a newer phase":         recovery + `"phase":"future"}`,
		"a topic without an ID": recovery + `"truncationOffsets":{"orders":{"0":1}}}`,
		"a negative offset":     recovery + `"rewinds":{"offsets":{"#0":{"0":-2}}}}`,
		"a removal of replicas": recovery +
			`"temporaryOverrides":{"assignments":[{"key":{"topic":"#0"},"original":[1],"temporary":[1,2,3,4]}]}}`,
		"a lower min ISR":      recovery + `"minIsr":[{"topic":"#0","original":1,"lowered":2}]}`,
		"a foreign setting":    recovery + `"temporaryOverrides":{"config":[{"key":"log.retention.ms","original":"1"}]}}`,
		"a lifted bound":       recovery + `"maxLag":[{"key":"observer.max.lag.ms","temporary":"5000"}]}`,
		"a relative path":      recovery + `"exports":[{"dir":"../etc"}]}`,
		"an escape sequence":   recovery + `"exports":[{"dir":"/a","host":"\u001b[2J"}]}`,
		"a flag in the advice": recovery + `"phase":"electing","running":{"selection":["--fenced"]}}`,
		"a null loss":          `incident {"topics":{"x":null}}`,
		"a path as a topic":    `incident {"topics":{"x":{"topic":"../a","topicId":"x"}}}`,
		"newer settled files":  `settled v2:[]`,
	} {
		t.Run(name, func(t *testing.T) {
			withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
				noteName, text, _ := strings.Cut(note, " ")
				key := kafka.NotePrefix + noteName + ".0"
				c.SetDefault(key, text)

				c.forbidChanges()
				c.run(exit.Failed, "status", key)
				c.run(exit.Failed, "failover --to d --fenced --yes", key)
				suggested := c.advised(exit.Failed, "salvage --yes").Error.Suggested
				c.Intercept(nil)

				require.Len(c.t, suggested, 1)
				c.expect(exit.Done, suggested[0].Args(advice.Connection{}))
				c.run(exit.Done, "status")
				require.Equal(c.t, map[string]string{key: text}, savedNote(c.t))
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

func TestARestoreLeavesANewTopicOfTheSameNameAlone(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.Kill(1, 2, 3)
		c.run(exit.Done, "failover --to d --fenced")
		c.Start(1, 2, 3)
		c.DeleteTopic("orders")
		c.CreateTopic("orders", 1, 4, 1, 2, 3)
		c.SetTopicConfig("orders", kafka.MinISRKey, "1")

		require.Nil(c.t, c.advised(exit.Done, "salvage").Recovery)
		require.Equal(c.t, "1", c.TopicConfigs("orders")[kafka.MinISRKey])
	})
}

func TestARestoreNeverFallsBackToALowerDefault(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, twoObservers, func(c *incident) {
		c.SetDefault(kafka.MinISRKey, "3")
		c.Kill(1, 2, 3)
		c.run(exit.Done, "failover --to d,e --fenced")
		c.SetDefault(kafka.MinISRKey, "1")
		c.Start(1, 2, 3)

		c.run(exit.Done, "salvage")
		require.Equal(c.t, "3", c.TopicConfigs("orders")[kafka.MinISRKey])
	})
}
