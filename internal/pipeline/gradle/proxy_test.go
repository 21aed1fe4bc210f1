package gradle

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Proxy environment variables are translated into system properties in the gradle.properties that Gradle sees.
func TestProxyVariables(t *testing.T) {
	tests := []struct {
		name     string
		env      map[string]string
		settings string // the user's gradle.properties
		want     []string
		wantNot  string
		wantErr  string
	}{
		{name: "no proxy", env: map[string]string{"no_proxy": "a"}, wantNot: "systemProp"},
		{
			name:    "each scheme has its variable",
			env:     map[string]string{"HTTPS_PROXY": "proxy:3128"},
			want:    []string{"https.proxyHost=proxy", "https.proxyPort=3128"},
			wantNot: "http.proxyHost",
		},
		{
			name: "all_proxy is the default",
			env:  map[string]string{"all_proxy": "http://all", "http_proxy": "http://plain:80/"},
			want: []string{"https.proxyHost=all", "https.proxyPort=1080", "http.proxyHost=plain"},
		},
		{name: "SOCKS", env: map[string]string{"all_proxy": "socks5h://s:9"}, want: []string{"socksProxyHost=s"}},
		{
			name: "a password cannot add a line",
			env:  map[string]string{"https_proxy": "http://me:a%0Ab@p:1"},
			want: []string{"https.proxyUser=me", `https.proxyPassword=a\u000ab`},
		},
		{
			name: "domains, ports and networks in no_proxy",
			env:  map[string]string{"https_proxy": "p:1", "no_proxy": ".corp, repo:8081,10.2.0.0/15"},
			want: []string{"http.nonProxyHosts=localhost|127.*|[::1]|corp|*.corp|repo|*.repo|10.2.*|10.3.*"},
		},
		{
			name:     "a proxy set in gradle.properties does not get the password from https_proxy",
			env:      map[string]string{"https_proxy": "http://me:secret@p:1"},
			settings: "systemProp.https.proxyHost=own\n",
			want:     []string{"https.proxyHost=own"},
			wantNot:  "secret",
		},
		{
			name:    "a proxy set in JVM options does not get the password from https_proxy",
			env:     map[string]string{"https_proxy": "http://me:secret@p:1", "GRADLE_OPTS": "-Dhttps.proxyHost=own"},
			wantNot: "secret",
		},
		{name: "a malformed value", env: map[string]string{"https_proxy": "http://me:secret@:x"}, wantErr: "https_proxy"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := newCompiler(t, treeWithWrapper("8.10.2", `/bin/cat "$GRADLE_USER_HOME/gradle.properties"`))
			for name, value := range test.env {
				t.Setenv(name, value)
			}
			settings := filepath.Join(os.Getenv("GRADLE_USER_HOME"), "gradle.properties")
			require.NoError(t, os.WriteFile(settings, []byte(test.settings), 0o600))

			_, err := c.Compile(t.Context(), onJDK21)
			if test.wantErr != "" {
				require.ErrorContains(t, err, test.wantErr)
				assert.NotContains(t, err.Error(), "secret")
				return
			}
			require.NoError(t, err)
			seen, err := os.ReadFile(c.LogFile)
			require.NoError(t, err)
			for _, property := range test.want {
				assert.Contains(t, strings.Split(string(seen), "\n"), "systemProp."+property)
			}
			if test.wantNot != "" {
				assert.NotContains(t, string(seen), test.wantNot)
			}
		})
	}
}
