package contexts_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/contexts"
	"observer-patch/internal/cluster/kafka"
)

func TestResolvePrecedence(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "config.yaml")
	t.Setenv(contexts.ConfigVariable, path)
	t.Setenv(contexts.ContextVariable, "")
	resolve := func(flags kafka.Settings) kafka.Settings {
		t.Helper()
		s, err := contexts.Resolve(flags)
		require.NoError(t, err)
		return s
	}
	kafkaErr := func(flags kafka.Settings, want ...string) {
		t.Helper()
		_, err := contexts.Resolve(flags)
		for _, w := range want {
			assert.ErrorContains(t, err, w)
		}
	}

	kafkaErr(kafka.Settings{}, "Use --bootstrap-server HOST:PORT")
	kafkaErr(kafka.Settings{Context: "prod"}, `no context "prod"`, path+" does not exist",
		"create it with 'observerctl context add prod --bootstrap-server HOST:PORT'", "or use --bootstrap-server")

	var saved contexts.File
	saved.Add("prod", contexts.Context{Bootstrap: "p:1, p:2", ClusterID: "P"})
	saved.Add("test", contexts.Context{
		Bootstrap:     "t:1",
		CommandConfig: "t.properties",
		ClusterID:     "T",
	})
	require.NoError(t, saved.Write(path))
	test := kafka.Settings{
		Bootstrap:     []string{"t:1"},
		CommandConfig: filepath.Join(filepath.Dir(path), "t.properties"),
		Context:       "test",
		ClusterID:     "T",
	}
	prod := kafka.Settings{Bootstrap: []string{"p:1", "p:2"}, Context: "prod", ClusterID: "P"}
	assumed := prod
	assumed.Assumed = true
	assert.Equal(t, assumed, resolve(kafka.Settings{}), "the context saved first stays the current one")
	assert.Equal(t, prod, resolve(kafka.Settings{Context: "prod"}))
	other := kafka.Settings{Bootstrap: []string{"x:1"}}
	assert.Equal(t, other, resolve(other), "--bootstrap-server must not inherit settings from the current context")
	t.Setenv(contexts.ContextVariable, "prod")
	assert.Equal(t, prod, resolve(kafka.Settings{}))
	assert.Equal(t, test, resolve(kafka.Settings{Context: "test"}))
	kafkaErr(kafka.Settings{Context: "none"}, "which has prod, test")

	require.NoError(t, os.WriteFile(path, []byte("contexts: {a: {bootstrap-servers: a:1}}"), 0o600))
	kafkaErr(kafka.Settings{}, path, "bootstrap-servers")
}

func TestBootstrapServersInFileOverrideCurrentContext(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(contexts.ConfigVariable, "config.yaml")
	t.Setenv(contexts.ContextVariable, "")
	var saved contexts.File
	saved.Add("prod", contexts.Context{Bootstrap: "prod:9092"})
	require.NoError(t, saved.Write("config.yaml"))
	for properties, context := range map[string]string{"bootstrap.servers=staging:9092": "", "client.id=a": "prod"} {
		require.NoError(t, os.WriteFile("client.properties", []byte(properties), 0o600))
		s, err := contexts.Resolve(kafka.Settings{CommandConfig: "client.properties"})
		require.NoError(t, err)
		require.Equal(t, context, s.Context)
	}
}
