package source_test

import (
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/source"
)

func TestGitSettingsApply(t *testing.T) {
	origin, commit := repository(t, "9.9.9")
	program, err := exec.LookPath("git")
	require.NoError(t, err)
	backend := &cgi.Handler{
		Path: program,
		Args: []string{"http-backend"},
		Env:  []string{"GIT_PROJECT_ROOT=" + origin, "GIT_HTTP_EXPORT_ALL=1"},
	}
	open := httptest.NewServer(backend)
	defer open.Close()
	private := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "secret" {
			w.Header().Set("WWW-Authenticate", `Basic realm="mirror"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		backend.ServeHTTP(w, r)
	}))
	defer private.Close()

	const unreachable = "http://127.0.0.1:1"
	tests := []struct {
		name  string
		url   string
		key   string
		value string
	}{
		{
			name:  "a credential helper",
			url:   private.URL,
			key:   "credential.helper",
			value: "!f() { echo username=me; echo password=secret; }; f",
		},
		{name: "a header", url: private.URL, key: "http.extraHeader", value: "Authorization: Basic bWU6c2VjcmV0"},
		{name: "a proxy", url: unreachable, key: "http.proxy", value: open.URL},
		{name: "a rewritten URL", url: unreachable, key: "url." + open.URL + ".insteadOf", value: unreachable},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
			t.Setenv("GIT_TERMINAL_PROMPT", "0")
			t.Setenv("no_proxy", "")
			t.Setenv("NO_PROXY", "")
			spec := source.GitSpec{URL: test.url + "/.git", Tag: "9.9.9", Commit: commit, Cache: t.TempDir()}
			_, err := source.Git(t.Context(), spec)
			require.Error(t, err, "the setting is needed")

			t.Setenv("GIT_CONFIG_COUNT", "1")
			t.Setenv("GIT_CONFIG_KEY_0", test.key)
			t.Setenv("GIT_CONFIG_VALUE_0", test.value)
			tree, err := source.Git(t.Context(), spec)
			require.NoError(t, err)
			assert.Contains(t, paths(t, tree.FS), "gradlew")

			refs, err := source.ListRefs(t.Context(), spec.URL)
			require.NoError(t, err)
			assert.Equal(t, commit, refs.Tags["9.9.9"])

			spec.Tag = "9.9.8"
			_, err = source.Git(t.Context(), spec)
			assert.ErrorContains(t, err, "does not have it")
		})
	}
}

func TestEveryFailedTransferIsUnreachable(t *testing.T) {
	private := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer private.Close()

	mirrors := map[string]string{
		"SSH refuses the connection":           "ssh://git@127.0.0.1:1/",
		"SSH has a password":                   "ssh://git:secret@127.0.0.1:1/",
		"the user of HTTP is an ordinary word": "http://git@127.0.0.1:1/",
		"the token has expired":                "http://secret@" + private.Listener.Addr().String() + "/",
		"the remote helper is missing":         "nohelper://host.invalid/",
		"the mirror is not mounted":            t.TempDir() + "/",
	}
	for name, mirror := range mirrors {
		t.Run(name, func(t *testing.T) {
			const upstream = "https://upstream.invalid/"
			t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
			t.Setenv("GIT_TERMINAL_PROMPT", "0")
			t.Setenv("GIT_CONFIG_COUNT", "1")
			t.Setenv("GIT_CONFIG_KEY_0", "url."+mirror+".insteadOf")
			t.Setenv("GIT_CONFIG_VALUE_0", upstream)

			_, err := source.Git(t.Context(), source.GitSpec{URL: upstream + "kafka.git", Tag: "1", Cache: t.TempDir()})

			var unreachable *source.UnreachableError
			require.ErrorAs(t, err, &unreachable)
			assert.NotContains(t, unreachable.Reason, "upstream.invalid", "the mirror was asked")
			assert.Contains(t, err.Error(), "the git program")
			assert.NotContains(t, err.Error(), "secret")
		})
	}
}
