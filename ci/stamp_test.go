//go:build linux

package ci

import (
	"os"
	"strings"
	"testing"
	"text/template"

	"github.com/goccy/go-yaml"
	"github.com/stretchr/testify/require"
)

// Locks record the tool's version, so a package and a build by make must report the same one for a commit.
func TestMakeStampsTheVersionOfThePackage(t *testing.T) {
	dir := t.TempDir()
	run := func(script string) string {
		out, err := runIn(t, dir, nil, "sh", "-ec", script)
		require.NoError(t, err, out)
		return strings.TrimSpace(out)
	}
	require.NoError(t, os.CopyFS(dir+"/ci", os.DirFS(".")))
	for _, name := range []string{"Makefile", "go.mod"} {
		text, err := os.ReadFile("../" + name)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(dir+"/"+name, text, 0o644))
	}
	commit := run("git init -q; git add .; git -c user.name=test -c user.email=test@invalid commit -qm test; " +
		"git rev-parse HEAD")
	stamp := func() string {
		flags := run(`make --silent --eval 'stamp: ; @echo $(STAMP)' stamp`)
		return strings.TrimPrefix(flags, "-ldflags -X main.stamp=")
	}

	text, err := os.ReadFile("../.goreleaser.yaml")
	require.NoError(t, err)
	var config struct {
		Snapshot struct {
			Template string `yaml:"version_template"`
		}
	}
	require.NoError(t, yaml.Unmarshal(text, &config))
	var snapshot strings.Builder
	parsed := template.Must(template.New("").Parse(config.Snapshot.Template))
	require.NoError(t, parsed.Execute(&snapshot, map[string]string{"FullCommit": commit}))
	require.Equal(t, snapshot.String(), stamp())

	run("git tag v1.2.3")
	require.Equal(t, "1.2.3", stamp())
}
