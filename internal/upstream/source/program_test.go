package source_test

import (
	"context"
	"crypto/rand"
	"maps"
	"net"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/stall"
	"observer-patch/internal/upstream/source"
	"observer-patch/test/framework/mounttest"
	"observer-patch/test/framework/tier"
)

// httpBackend serves the repository in dir at the path /.git.
func httpBackend(t *testing.T, dir string) http.Handler {
	t.Helper()
	program, err := exec.LookPath("git")
	require.NoError(t, err)
	return &cgi.Handler{
		Path: program,
		Args: []string{"http-backend"},
		Env:  []string{"GIT_PROJECT_ROOT=" + dir, "GIT_HTTP_EXPORT_ALL=1"},
	}
}

// serve returns an HTTP URL of the repository in dir.
func serve(t *testing.T, dir string) string {
	t.Helper()
	server := httptest.NewServer(httpBackend(t, dir))
	t.Cleanup(server.Close)
	return server.URL + "/.git"
}

func TestRemoteCloneNeedsNoGitProgram(t *testing.T) {
	origin, commit := repository(t, "9.9.9")
	url := serve(t, origin)
	t.Setenv("PATH", t.TempDir())
	_, err := source.Git(t.Context(), source.GitSpec{URL: url, Tag: "9.9.9", Commit: commit, Cache: t.TempDir()})
	require.NoError(t, err)
}

func TestRequiredRepositoryMayBeSlow(t *testing.T) {
	source.ExpireResponseTimeout(t)
	origin, _ := repository(t, "9.9.9")
	spec := source.GitSpec{URL: serve(t, origin), Tag: "9.9.9", Cache: t.TempDir(), Required: true}
	_, err := source.Git(t.Context(), spec)
	require.NoError(t, err)
}

func TestCloneToFullDisk(t *testing.T) {
	tier.CI(t)
	origin, _ := repository(t, "9.9.8")
	large := make([]byte, 4<<20) // more than the disk and a pipe can hold
	_, _ = rand.Read(large)
	require.NoError(t, os.WriteFile(filepath.Join(origin, "large"), large, 0o644))
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("LC_ALL", "C")
	commit := exec.CommandContext(t.Context(), "sh", "-c",
		"git add . && git -c user.name=t -c user.email=t@invalid commit -m large && git tag 9.9.9")
	commit.Dir = origin
	require.NoError(t, commit.Run())

	for _, url := range []string{origin, "file://" + origin, serve(t, origin)} {
		cache := mounttest.Tmpfs(t, "512k")
		_, err := source.Git(t.Context(), source.GitSpec{URL: url, Tag: "9.9.9", Cache: cache})
		require.ErrorContains(t, err, "No space left on device", url)
		assert.Empty(t, clonesIn(t, cache))
	}
}

func TestSilentServerCanBeInterrupted(t *testing.T) {
	// go-git tries SSH only if it finds an agent and a list of known hosts.
	agent, err := net.Listen("unix", filepath.Join(t.TempDir(), "agent"))
	require.NoError(t, err)
	defer agent.Close()
	t.Setenv("SSH_AUTH_SOCK", agent.Addr().String())
	t.Setenv("SSH_KNOWN_HOSTS", os.DevNull)

	for _, scheme := range []string{"git", "http", "ssh"} {
		t.Run(scheme, func(t *testing.T) {
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			defer listener.Close()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go func() {
				if connection, err := listener.Accept(); err == nil {
					defer connection.Close()
					cancel()
					<-t.Context().Done()
				}
			}()

			_, err = source.ListRefs(ctx, scheme+"://"+listener.Addr().String()+"/kafka.git")
			require.ErrorIs(t, err, context.Canceled)
		})
	}
}

func TestStalledTransferIsUnreachable(t *testing.T) {
	tier.Full(t)
	source.ShortenStallTimeout(t)
	origin, _ := repository(t, "9.9.9")
	backend := httpBackend(t, origin)
	tests := []struct {
		name string
		// The server sends half of its response to requests with this method, and then nothing.
		method string
		// onlyProgram makes the server reject go-git.
		onlyProgram bool
	}{
		{name: "go-git lists the tags", method: http.MethodGet},
		{name: "go-git fetches", method: http.MethodPost},
		{name: "the program lists the tags", method: http.MethodGet, onlyProgram: true},
		{name: "the program fetches", method: http.MethodPost, onlyProgram: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				r.Header.Del("Git-Protocol") // version 2 would also use POST to list the tags
				switch {
				case test.onlyProgram && !strings.HasPrefix(r.UserAgent(), "git/2"):
					w.WriteHeader(http.StatusForbidden)
				case r.Method != test.method:
					backend.ServeHTTP(w, r)
				default:
					response := httptest.NewRecorder()
					backend.ServeHTTP(response, r)
					maps.Copy(w.Header(), response.Header())
					_, _ = w.Write(response.Body.Next(response.Body.Len() / 2))
					_ = http.NewResponseController(w).Flush()
					<-r.Context().Done() // server.Close waits for this, so the test hangs if a client process survives
				}
			}))
			t.Cleanup(server.Close)

			spec := source.GitSpec{URL: server.URL + "/.git", Tag: "9.9.9", Cache: t.TempDir()}
			_, err := source.Git(t.Context(), spec)
			var unreachable *source.UnreachableError
			require.ErrorAs(t, err, &unreachable)
			assert.Contains(t, unreachable.Reason, stall.ErrStalled.Error())
			assert.Empty(t, clonesIn(t, spec.Cache))

			if test.method == http.MethodGet {
				_, err = source.ListRefs(t.Context(), spec.URL)
				assert.ErrorIs(t, err, stall.ErrStalled)
			}
		})
	}
}

func TestGitSettingsApply(t *testing.T) {
	origin, commit := repository(t, "9.9.9")
	backend := httpBackend(t, origin)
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
			require.Error(t, err, "the clone must fail without the setting")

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
			assert.ErrorContains(t, err, "not found in the repository")
		})
	}
}

func TestEveryFailedTransferIsUnreachable(t *testing.T) {
	private := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer private.Close()

	mirrors := map[string]string{
		"SSH refuses the connection":                       "ssh://git@127.0.0.1:1/",
		"SSH has a password":                               "ssh://git:secret@127.0.0.1:1/",
		"the HTTP user name also occurs in the error text": "http://git@127.0.0.1:1/",
		"the token has expired":                            "http://secret@" + private.Listener.Addr().String() + "/",
		"the remote helper is missing":                     "nohelper://host.invalid/",
		"the mirror is not mounted":                        t.TempDir() + "/",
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
			assert.NotContains(t, unreachable.Reason, "upstream.invalid",
				"the reason must refer to the mirror, not to the original URL")
			assert.Contains(t, err.Error(), "the git program")
			assert.NotContains(t, err.Error(), "secret")
		})
	}
}
