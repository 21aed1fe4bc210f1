package auth

import (
	"cmp"
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// configProvider configures one of Kafka's providers under the name p.
func configProvider(kind string, parameters ...string) string {
	text := "config.providers=p\n" +
		"config.providers.p.class=org.apache.kafka.common.config.provider." + kind + "ConfigProvider\n"
	for _, parameter := range parameters {
		text += "config.providers.p.param." + parameter + "\n"
	}
	return text
}

func TestConfigProviders(t *testing.T) {
	t.Setenv("STORE_PASSWORD", "hunter2")
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{"in/a": {Data: []byte("k=é")}, "out": {Data: []byte("k=v")}}))
	restricted := configProvider("File", "allowed.paths="+dir+"/in")

	tests := []struct {
		name                string
		provider, reference string
		// want is empty if the reference remains as it is.
		want  string
		fails bool
	}{
		{name: "a variable", provider: configProvider("EnvVar"), reference: "STORE_PASSWORD", want: "hunter2"},
		{name: "an unset variable", provider: configProvider("EnvVar"), reference: "NO_SUCH_PASSWORD"},
		{
			name:      "a pattern must match the whole name",
			provider:  configProvider("EnvVar", "allowlist.pattern=STORE"),
			reference: "STORE_PASSWORD",
		},
		{
			name:      "shell syntax for a default value is an error",
			provider:  configProvider("EnvVar"),
			reference: "A:-b",
			fails:     true,
		},
		{name: "a file is in UTF-8", provider: restricted, reference: dir + "/in/a:k", want: "é"},
		{name: "a path outside allowed.paths is not resolved", provider: restricted, reference: dir + "/in/../out:k"},
		{name: "a missing file", provider: restricted, reference: dir + "/in/b:k", fails: true},
		{name: "a relative allowed path", provider: configProvider("File", "allowed.paths=."), fails: true},
		{name: "a directory", provider: configProvider("Directory"), reference: dir + ":out", want: "k=v"},
		{
			name:      "a key outside the directory is not resolved",
			provider:  configProvider("Directory"),
			reference: dir + "/in:../out",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			reference := "${p:" + test.reference + "}"

			p, err := Load(tempFile(t, test.provider+"secret="+reference))

			require.Equal(t, test.fails, err != nil, err)
			if !test.fails {
				assert.Equal(t, cmp.Or(test.want, reference), p.Get("secret"))
			}
		})
	}
}
